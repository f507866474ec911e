package views

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// A service that leads or hears from its leader is ticked once per heartbeat, and otherwise twice as often.
func TestTickInterval(t *testing.T) {
	for name, c := range map[string]struct {
		lead        uint64
		heard       int64
		catching    bool
		unhealthy   bool
		now, expect int64
	}{
		"the leader is heard":      {lead: 7, heard: 1000 * msec, now: 1003 * msec, expect: 17 * msec},
		"a heartbeat is late":      {lead: 7, heard: 1000 * msec, now: 1031 * msec, expect: 9 * msec},
		"there is no leader":       {heard: 1000 * msec, now: 1003 * msec, expect: 7 * msec},
		"the start is not decided": {lead: 7, heard: 1000 * msec, catching: true, now: 1003 * msec, expect: 7 * msec},
		"the disk is slow":         {lead: 7, heard: 1000 * msec, unhealthy: true, now: 1003 * msec, expect: 7 * msec},
	} {
		s := Service{Lead: c.lead, leaderHeardAt: c.heard, CatchingUp: c.catching, Unhealthy: c.unhealthy}
		if got := TickAfter(&s, c.now); got != c.expect {
			t.Errorf("%s: got the wrong interval, %d ns", name, got)
		}
	}
}

// A leader sends heartbeats at the same rate however often it gets a Ticked event. The rate matters because Raft uses
// the same clock to decide when a leader without a quorum must step down.
func TestHeartbeatRateIsIndependentOfTicks(t *testing.T) {
	for _, beat := range []int64{5 * msec, 10 * msec, 20 * msec} {
		n := newServiceNet(t, 3, 31)
		leader := n.nodes[n.mustLead()]
		var out []Effect
		service, from, heartbeats := leader.service, n.now-n.now%(20*msec)+20*msec, 0
		for now := from; now < from+120*msec; now += beat {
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
		if heartbeats != 2*6 {
			t.Errorf("ticked every %d ms: got %d heartbeats to two followers in 120 ms, want 12", beat/msec, heartbeats)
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
