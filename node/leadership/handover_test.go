package leadership

import (
	"testing"
	"time"

	"tandem/node/links"
	"tandem/shard"
	"tandem/shard/replica"
)

// A stopping node does not give up on a handover just because it is redialing the peer.
func TestHandoverWaitsForARedial(t *testing.T) {
	led, backed := shard.View{Epoch: 3, Leader: 1, Backup: 2, InSync: true}, shard.View{Epoch: 3, Leader: 2, Backup: 1}
	for name, c := range map[string]struct {
		view            shard.View
		peerLeaving     bool
		disconnectedFor time.Duration
		want            bool
	}{
		"connected":                     {led, false, 0, true},
		"redialing":                     {led, false, links.MaxRedialDelay, true},
		"unreachable":                   {led, false, unreachableAfter, false},
		"the peer is leaving too":       {led, true, 0, false},
		"the peer leads":                {backed, false, 0, false},
		"the peer leads and is leaving": {backed, true, unreachableAfter, false},
	} {
		r := &replica.State{Known: true, View: c.view}
		if got := shouldWait(r, 1, c.peerLeaving, c.disconnectedFor); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
		if shouldWait(&replica.State{View: c.view}, 1, c.peerLeaving, c.disconnectedFor) {
			t.Errorf("%s: shouldWait is true although no view is known", name)
		}
	}
}
