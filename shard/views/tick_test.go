package views

import (
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"tandem/shard/lag"
)

// A service that leads or hears from its leader is ticked once per heartbeat, and otherwise twice as often.
func TestTickInterval(t *testing.T) {
	const lead, heardAt = 7, 1 * sec // heardAt is a multiple of both intervals

	for _, c := range []struct {
		name    string
		service Service
		silence int64 // since heardAt
		want    int64
	}{
		{name: "the leader is heard", service: Service{Lead: lead}, silence: 3 * msec, want: 17 * msec},
		{name: "a heartbeat is late", service: Service{Lead: lead}, silence: 31 * msec, want: 9 * msec},
		{name: "there is no leader", silence: 3 * msec, want: 7 * msec},
		{name: "the start is not decided", service: Service{Lead: lead, CatchingUp: true}, silence: 3 * msec, want: 7 * msec},
		{name: "the disk is slow", service: Service{Lead: lead, Unhealthy: true}, silence: 3 * msec, want: 7 * msec},
	} {
		c.service.leaderHeardAt = heardAt
		if got := TickAfter(&c.service, heardAt+c.silence); got != c.want {
			t.Errorf("%s: got the next tick after %v, want %v", c.name, time.Duration(got), time.Duration(c.want))
		}
	}
}

// A leader sends heartbeats at the same rate however often it gets a Ticked event. The rate matters because Raft uses
// the same clock to decide when a leader without a quorum must step down.
func TestHeartbeatRateIsIndependentOfTicks(t *testing.T) {
	const (
		interval  = 20 * msec // between heartbeats
		intervals = 6
		followers = 2
	)

	for _, beat := range []int64{5 * msec, 10 * msec, 20 * msec} {
		n := newServiceNet(t, 3, 31)
		leader := n.nodes[n.mustLead()]
		var out []Effect
		service := leader.service
		from := n.now - n.now%interval + interval

		heartbeats := 0
		for now := from; now < from+intervals*interval; now += beat {
			service, out = Step(service, &Event{Kind: Ticked, Now: now}, nil)
			for _, fx := range out {
				m := &raftpb.Message{}
				if err := proto.Unmarshal(fx.Data, m); err != nil {
					t.Fatal(err)
				}
				if fx.Kind == SendMessage && m.GetType() == raftpb.MsgHeartbeat {
					heartbeats++
				}
			}
		}

		if want := followers * intervals; heartbeats != want {
			t.Errorf("ticked every %d ms: got %d heartbeats in all, want %d", beat/msec, heartbeats, want)
		}
	}
}

// A leader receives nothing while its disk is slow. That must not make its first heartbeat afterwards report a lost
// quorum.
func TestLeaderSendsHeartbeatsWhenItsDiskRecovers(t *testing.T) {
	n := newServiceNet(t, 3, 33)
	leader := n.nodes[n.mustLead()]

	service, _ := Step(leader.service, &Event{Kind: DiskChanged, Unhealthy: true, Now: n.now}, nil)
	_, out := Step(service, &Event{Kind: DiskChanged, Now: n.now + 100*msec}, nil)

	heartbeats := 0
	for _, fx := range out {
		m := &raftpb.Message{}
		if err := proto.Unmarshal(fx.Data, m); err != nil {
			t.Fatal(err)
		}
		if m.GetType() == raftpb.MsgHeartbeat && len(m.GetContext()) == 0 {
			heartbeats++
		}
	}

	if heartbeats != 2 {
		t.Errorf("got %d valid heartbeats, want 2; effects: %+v", heartbeats, out)
	}
}

// Rule R12.
func TestOnlyAFollowerWhoseSyncsFinishStaysInRaft(t *testing.T) {
	for _, c := range []struct {
		leads       bool
		sync, after int64
		wantOut     bool
	}{{false, 300, 0, false}, {false, 0, 0, true}, {true, 300, 0, true}, {true, 300, 1100, false}, {true, 0, 1100, true}} {
		n := newServiceNet(t, 3, 33)
		node := n.mustLead()
		if !c.leads {
			node = (node + 1) % 3
		}

		service, _ := Step(n.nodes[node].service, &Event{Kind: DiskChanged, Unhealthy: true, Now: n.now}, nil)
		service, _ = Step(service, &Event{Kind: Ticked, Lag: lag.Lag{OwnSync: c.sync * msec}, Now: n.now + c.after*msec}, nil)
		if service.Unhealthy != c.wantOut {
			t.Errorf("%+v: got the opposite", c)
		}
	}
}
