package lease

import (
	"testing"

	"tandem/shard"
)

// An idle session ticks and pings at multiples of the ping interval, however late the previous tick was. It ticks more
// often when something could become due, and a leader pings more often until its first lease in a view.
func TestTicksAndPingsAreAligned(t *testing.T) {
	p := sessionAt(0, inSync, 1000*ms)
	if TickAfter(&p, 1001*ms) != 4*ms {
		t.Errorf("a leader without a lease in its view: got the next tick after %d ns, want 4 ms", TickAfter(&p, 1001*ms))
	}
	p.Shares[0].Heard = 1000 * ms
	for _, c := range []struct{ now, after, pings int64 }{{1000, 20, 0}, {1013, 7, 0}, {1020, 20, 1}, {1029, 11, 0},
		{1041, 4, 1}, {1045, 5, 0}, {1060, 5, 1}} { // the last pong arrived at 1000 ms
		var out []Effect
		p, out = stepAll(p, Event{Kind: Ticked, Now: c.now * ms})
		if n, _ := countEffects(out, SendPing); int64(n) != c.pings || TickAfter(&p, c.now*ms) != c.after*ms {
			t.Errorf("at %d ms: got %d pings and the next tick after %d ns, want %d and %d ms",
				c.now, n, TickAfter(&p, c.now*ms), c.pings, c.after)
		}
	}
	pong := Event{Kind: PongReceived, Store: 7, At: 1050 * ms, Claims: []Claim{{0, 1}}, Now: 1051 * ms}
	for name, c := range map[string]struct {
		self  int
		view  shard.View
		event Event
		after int64
	}{
		"a leader with a lease":     {0, inSync, pong, 9},
		"a leader without a backup": {0, alone, Event{Kind: NoticeGiven}, 9},
		"a backup with a recent grant": {1, inSync, Event{Kind: PingReceived, Store: 7, Start: 1, At: 1, Lease: 100 * ms,
			Claims: []Claim{{0, 1}}}, 9},
		"a backup with no recent grant": {1, inSync, Event{Kind: RaftElected}, 4},
		"an open proposal":              {0, inSync, Event{Kind: NoticeGiven, Notice: shard.BackupTimedOut, Epoch: 1}, 4},
		"a slow disk":                   {0, alone, Event{Kind: DiskChanged, Disk: shard.DiskSlow}, 4},
		"a leaving node":                {0, alone, Event{Kind: LeaveAsked}, 4},
		"a broken connection":           {0, inSync, Event{Kind: LinkBroken}, 4},
	} {
		from := 1000 * ms
		if name == "a backup with no recent grant" {
			from = 980 * ms
		}
		p := sessionAt(c.self, c.view, from)
		c.event.Now = 1051 * ms
		if p, _ = stepAll(p, c.event); TickAfter(&p, 1051*ms) != c.after*ms {
			t.Errorf("%s: got the next tick after %d ns, want %d ms", name, TickAfter(&p, 1051*ms), c.after)
		}
	}
}
