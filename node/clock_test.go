package main

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/wire"
)

const clockLeap = int64(time.Hour)

// Rule R118.
func TestALeapOfTheClockExpiresWritesAndIsSavedByAllNodes(t *testing.T) {
	nodes := startCluster(t)
	ids := idsOf(0, 6)

	create := func(n int) *wire.Message {
		m := write(ids[n], shard.Create, byte(n+1))
		m.Fields = 0 // as the manual's client must
		return m
	}

	var clients []client
	for _, node := range nodes[:2] { // the leader of shard 0, and the backup that relays to it
		simple := connectAs(t, node, wire.SimpleVersion)
		if simple.ahead > 0 || simple.ahead < -clockLeap {
			t.Errorf("the manual's client: the clock is %d ns ahead of the uptime", simple.ahead)
		}
		if got := simple.askServed(create(node.Self)); got.Result != shard.Created {
			t.Errorf("node %d, before the leap: got %+v, want Created", node.Self, got)
		}
		clients = append(clients, simple, connect(t, node))
	}

	leapt := bus.ClusterClock(&nodes[2].Node) + clockLeap
	bus.HearClock(nodes[2].Cluster.Ahead, leapt)
	for _, node := range nodes {
		eventually(t, "the leap is saved", func() bool {
			saved, _ := store.ReadClock(node.Config.Data)
			return saved.Reading >= leapt
		})
	}

	for i, c := range clients {
		m := create(2 + i)
		if got := c.askServed(m); got.Code != wire.Overdue {
			t.Errorf("client %d, after the leap: got %+v, want Overdue", i, got)
		}
		c.ahead = c.ask(&wire.Message{Kind: wire.Ping, ID: 2}).Clock - host.Clock()
		if got := c.askServed(m); got.Result != shard.Created {
			t.Errorf("client %d, after a pong: got %+v, want Created", i, got)
		}
	}

	early := write(ids[2], shard.Delete, 10)
	early.Earliest, early.Deadline = leapt+clockLeap, early.Deadline+2*clockLeap
	for _, node := range nodes[:2] {
		if got := connect(t, node).ask(early); got.Code != wire.Unavailable || !strings.Contains(got.Text, "catch up") {
			t.Errorf("node %d, before the write's period: got %+v, want Unavailable", node.Self, got)
		}
	}
}

// Rule R118. The frames name no shard of the cluster, so that they do not disturb it.
func TestOnlyTheFramesOfNodesMoveTheClock(t *testing.T) {
	node := startCluster(t)[0]

	for _, role := range []string{shard.RoleGateway, shard.RoleNode} {
		raw, err := net.Dial("tcp", node.Config.Listen)
		if err != nil {
			t.Fatal(err)
		}
		defer raw.Close()
		greetAs(t, raw, node, role, "db-1")
		c := newClient(t, raw)

		for _, kind := range []wire.Kind{wire.Append, wire.Witness, wire.Ages, wire.SnapEnd, wire.LeasePing} {
			sent := bus.ClusterClock(&node.Node) + clockLeap
			frame := c.codec.AppendFrame(nil, &wire.Message{Kind: kind, Shard: 9999, Clock: sent})
			if _, err := raw.Write(frame); err != nil {
				t.Fatal(err)
			}

			pong := c.ask(&wire.Message{Kind: wire.Ping, ID: 2})
			for pong.Kind != wire.Pong {
				pong = c.hear()
			}
			if moved := pong.Clock >= sent; moved != (role == shard.RoleNode) || pong.Uptime > host.Clock() {
				t.Errorf("kind %d from a %s: got %+v after the reading %d", kind, role, pong, sent)
			}
		}
	}
}

// Rule R119.
func TestANodeRefusesASurveyOfEarlierViews(t *testing.T) {
	node := startCluster(t)[0]
	c := connect(t, node)

	for _, set := range [][]uint64{nil, {0}} {
		var revision uint64
		eventually(t, "a survey of the current views is answered", func() bool {
			state := node.State.Load()
			revision = shard.RevisionOf(state.Views, &state.Topology)
			got := c.ask(&wire.Message{Kind: wire.Count, ID: 2, Set: set, Survey: revision})
			return got.Kind == wire.Counts && len(got.Counts) == len(set)
		})
		got := c.ask(&wire.Message{Kind: wire.Count, ID: 2, Set: set, Survey: revision - 1})
		if got.Code != wire.Outdated {
			t.Errorf("the shards %v: got %+v, want Outdated", set, got)
		}
	}
}

// Rule R74.
func TestOnlyAConfirmedLeaderJudgesACopy(t *testing.T) {
	for i, node := range startCluster(t) { // the leader of shard 0, its backup, and a node without a replica
		want := fmt.Sprintf(`"better":%d`, []int{2, 0, 0}[i])
		if i == 0 { // a stall of the machine can make the confirmation late
			eventually(t, "the leader judges", func() bool {
				return strings.Contains(strings.ToLower(line(t, node, "JUDGE 0 0 0")), want)
			})
		} else if got := line(t, node, "JUDGE 0 0 0"); !strings.Contains(strings.ToLower(got), want) {
			t.Errorf("node %d: got %s, want %s", i, got, want)
		}
	}
}
