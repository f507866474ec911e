package status

import (
	"testing"
	"time"

	"tandem/shard/lease"
)

func TestOnlyAStragglerThatRunsIsLate(t *testing.T) {
	const now = int64(time.Hour)

	for name, c := range map[string]struct {
		silence           time.Duration
		straggles, exited bool
		responds          bool
	}{
		"prompt":             {responds: true},
		"frozen":             {silence: time.Second},
		"a straggler":        {silence: time.Second, straggles: true, responds: true},
		"a frozen straggler": {silence: time.Minute, straggles: true},
		"a killed straggler": {straggles: true, exited: true},
	} {
		var p lease.Session
		p.Load.RoundAt, p.Load.Exited = now-int64(c.silence), c.exited
		if c.straggles {
			p.Lag.Stragglers = 1 << p.Peer
		}

		got := describePeer(&p, now)
		if late := got.Late != ""; got.Responds != c.responds || late != (c.responds && c.straggles) {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
