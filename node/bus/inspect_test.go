package bus

import (
	"math"
	"testing"

	"tandem/internal/host"
	"tandem/shard"
	"tandem/shard/replica"
)

// Rule R74. The lease never ends, as on a node whose clock has stopped.
func TestAVerdictWaitsForAConfirmation(t *testing.T) {
	for name, c := range map[string]struct {
		leader    int
		confirms  bool
		want, ask int
	}{
		"a leader":          {confirms: true, want: 2, ask: 1},
		"a replaced leader": {ask: 1},
		"a backup":          {leader: 1, confirms: true},
	} {
		loop, verdict := NewReplicaLoop(), make(chan replica.Verdict)
		replicas := &Replicas{Loops: []*ReplicaLoop{loop}, ByShard: []*ReplicaLoop{loop}}
		r := replica.State{Known: true, View: shard.View{Epoch: 1, Leader: c.leader, Backup: 1 - c.leader, InSync: true},
			LeaseUntil: math.MaxInt64, Confirmed: host.Clock()}
		go func() {
			asked := host.Clock()
			info := InspectConfirmed(replicas, 0)
			verdict <- replica.Judge(&info.State, shard.Position{}, asked, info.Now)
		}()

		for asked, done := 0, false; !done; {
			select {
			case reply := <-loop.Inspect:
				reply <- []ReplicaInfo{{State: r, Now: host.Clock()}}
			case events := <-loop.In:
				if asked++; c.confirms && events[0].Kind == replica.ConfirmationAsked {
					r.Confirmed = host.Clock() + 1
				}
				events[0].Caller.(chan shard.Reply) <- shard.Reply{}
			case got := <-verdict:
				if done = true; got.Better != c.want || asked != c.ask {
					t.Errorf("%s: got %+v after %d requests, want %d after %d", name, got, asked, c.want, c.ask)
				}
			}
		}
	}
}
