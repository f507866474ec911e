package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire/certs"
	"tandem/wire/proc"
)

// readiness is what READY answers, and a part of STATUS: whether the node is ready, and each thing that it needs
// for it.
type readiness struct {
	Node   string        `json:"node"`
	Ready  bool          `json:"ready"`
	Checks []checkResult `json:"checks"`
}

// checkResult is a check and whether it holds, or else why not: in the form that the gateway's /readyz has, too.
type checkResult struct {
	Name   string `json:"name"`
	OK     bool   `json:"ok"`
	Reason string `json:"reason,omitempty"`
}

// checkResults says of each check whether it holds.
func checkResults(checks []shard.Check) []checkResult {
	all := make([]checkResult, len(checks))
	for i, c := range checks {
		all[i] = checkResult{c.Name, c.Reason == "", c.Reason}
	}
	return all
}

// statusOf gathers what decides whether the node is ready: how its replicas are, how its view service is, and who
// is refused.
func statusOf(node *node, storage *storage, peers *peers, held []heldReplica, c viewsReport) shard.NodeStatus {
	reply := make(chan refusals, 1)
	peers.Refusals <- reply
	refused := <-reply
	p := shard.NodeStatus{Leader: c.Lead != 0, Joins: !slices.Contains(c.State.Members, node.Member),
		Silent: cmp.Or(c.Unhealthy, hungDisk(storage)), Refused: refused.Reasons, Replaced: refused.Replaced}
	for _, h := range held {
		p.Learnt = p.Learnt || h.state.Known
		p.NotServing = append(p.NotServing, replica.NotServing(&h.state, h.now))
		if r := &h.state; r.Damage.Reason != "" && r.Known {
			leads := r.View.Leader == node.Self
			p.Damaged = append(p.Damaged, shard.DamagedCopy{Shard: h.Shard, Peer: r.Peer, PeerUp: r.Stream.Number != 0,
				Leads: leads, InSync: r.View.InSync, For: h.now - r.Damage.At})
		}
	}
	return p
}

// healthEvery is how often a node looks whether it is ready.
const healthEvery = 500 * time.Millisecond

// runHealth is the loop that looks whether the node is ready, says so in the log when that changes, and keeps the
// newest word in a cell for whoever answers pings.
func runHealth(node *node, handles *handles, storage *storage, peers *peers) {
	said, known := "", ""
	ticks := time.NewTicker(healthEvery)
	for range ticks.C {
		held, c := holdings(node, handles), viewsStatus(peers)
		checks := shard.NodeChecks(statusOf(node, storage, peers, held, c))
		reasons := []string{}
		for _, check := range checks {
			if check.Reason != "" {
				reasons = append(reasons, check.Name+": "+check.Reason)
			}
		}
		lacks := strings.Join(reasons, "; ")
		<-node.Lacks
		node.Lacks <- lacks
		if lacks == known && lacks != said {
			tell(&node.Events, happening{-1, "", healthEvent{moment{time.Now(), "health"}, lacks}})
		}
		switch settled := lacks == known; {
		case settled && lacks != said && lacks != "":
			level := slog.LevelWarn
			if shard.AwaitsOperator(checks) {
				level = slog.LevelError
			}
			node.Log.Log(context.Background(), level, "the node lacks something that it needs", "ready",
				shard.Ready(checks), "reason", lacks)
			said = lacks
		case settled && lacks != said:
			node.Log.Info("the node lacks nothing that it needs")
			said = lacks
		}
		known = lacks
	}
}

// lacks returns what the node lacks, as the last look has found it; "" if nothing.
func lacks(node *node) string {
	text := <-node.Lacks
	node.Lacks <- text
	return text
}

// lineReady answers READY.
func lineReady(wiring *wiring, _ []string) any {
	p := shard.NodeStatus{Waiting: "it waits for its own data, or for the other nodes of a new cluster"}
	if wiring.Started {
		held, c := holdings(&wiring.node, &wiring.handles), viewsStatus(&wiring.peers)
		p = statusOf(&wiring.node, &wiring.storage, &wiring.peers, held, c)
	}
	checks := shard.NodeChecks(p)
	return readiness{wiring.Config.Name, shard.Ready(checks), checkResults(checks)}
}

// tellReady writes what is not as it should be in the answer to READY, and returns an exit code, 0 where the node is
// ready: the health check of containers.
func tellReady(answer readiness, err error, out io.Writer) int {
	if err != nil {
		fmt.Fprintln(out, "node: it cannot be asked:", err)
		return 1
	}
	for _, c := range answer.Checks {
		if c.Reason != "" {
			fmt.Fprintf(out, "node: %s: %s: %s\n", answer.Node, c.Name, c.Reason)
		}
	}
	if !answer.Ready {
		return 1
	}
	return 0
}

// askReady asks for READY where a node with these settings listens.
func askReady(c config) (readiness, error) {
	answer := readiness{}

	text, err := askOwnPort(c, "READY")
	if err == nil {
		err = json.Unmarshal([]byte(text), &answer)
	}
	if err == nil && answer.Checks == nil {
		err = fmt.Errorf("expected the answer to READY from %s, found %q", c.Listen, strings.TrimSpace(text))
	}

	return answer, err
}

// askOwnPort sends a line to where a node with these settings listens, and returns the response.
func askOwnPort(c config, line string) (string, error) {
	address, err := proc.Reach(c.Listen)
	if err != nil {
		return "", err
	}
	raw, err := net.DialTimeout("tcp", address, time.Second)
	if err != nil {
		return "", err
	}

	source, err := certs.Start(c.Settings, nodeIdentity(c), slog.New(slog.DiscardHandler))
	if err == nil && source.On() {
		raw = certs.Call(source, raw)
	}
	defer raw.Close()
	if err != nil {
		return "", err
	}

	_ = raw.SetDeadline(time.Now().Add(time.Second))
	if _, err = fmt.Fprintln(raw, line); err != nil {
		return "", err
	}

	return bufio.NewReader(raw).ReadString('\n')
}
