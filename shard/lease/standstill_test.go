package lease

import (
	"testing"

	"tandem/shard"
)

func TestOnlyAStoppedClockMakesAPeersLeap(t *testing.T) {
	// A ping has the local times at which it was sent and answered, and between them the peer's reading, all in ms.
	type ping [3]int64
	sample := func(process uint32, p ping) shard.ClockSample {
		return shard.ClockSample{Process: process, At: p[2] * 1e6, Least: (p[1] - p[2]) * 1e6, Most: (p[1] - p[0]) * 1e6}
	}

	for name, c := range map[string]struct {
		before, after ping
		process       uint32
		want          int64
	}{
		"a standstill":           {ping{0, 0, 1}, ping{40, 441, 41}, 0, 400e6},
		"the peer's standstill":  {ping{0, 0, 1}, ping{440, 40, 441}, 0, 0},
		"a suspended process":    {ping{0, 0, 9000}, ping{9040, 9040, 9041}, 0, 0},
		"a delayed ping":         {ping{0, 0, 1}, ping{40, 9000, 9001}, 0, 0},
		"a fast peer, and delay": {ping{0, 0, 9000}, ping{10000, 12000, 10001}, 0, 0},
		"another machine":        {ping{0, 0, 1}, ping{40, 9000, 41}, 1, 0},
	} {
		if got := LeapBetween(sample(0, c.before), sample(c.process, c.after)); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestAStandstillNeedsTwoPeers(t *testing.T) {
	for first, want := range map[Leap]int64{{2, leapWindow, 7}: 7, {1, leapWindow, 7}: 0, {2, 0, 7}: 0, {}: 0} {
		if got := Standstill(first, Leap{1, leapWindow + 1, 9}); got != want {
			t.Errorf("after %+v: got %d, want %d", first, got, want)
		}
	}
}
