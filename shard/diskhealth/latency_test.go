package diskhealth

import "testing"

const ms = int64(1000 * 1000)

// feel checks a disk every LookEvery between from and to, while a write that began at write is in flight (0 for
// none). It returns when the disk became unhealthy and healthy, or -1 if it did not.
func feel(p Tracker, write, from, to int64) (after Tracker, unhealthyAt, wellAt int64) {
	unhealthyAt, wellAt = -1, -1
	for now := from; now <= to; now += LookEvery {
		was := p.State != Healthy
		p = Judge(p, write, now)
		switch {
		case p.State != Healthy && !was:
			unhealthyAt = now
		case p.State == Healthy && was:
			wellAt = now
		}
	}
	return p, unhealthyAt, wellAt
}

// A write that takes too long makes the disk unhealthy. It must then be fast for a while, and for longer after each
// relapse.
func TestRepeatedlySlowDiskIsDistrustedForLonger(t *testing.T) {
	p, now := Tracker{SlowAfter: 80 * ms, LookedAt: 1000 * ms}, int64(1000*ms)
	trust := int64(minTrustAfter)
	for range 8 {
		var unhealthyAt, wellAt int64
		p, unhealthyAt, _ = feel(p, now, now, now+80*ms)
		if unhealthyAt >= 0 {
			t.Fatalf("unhealthy after %d ms, want healthy for 80 ms", (unhealthyAt-now)/ms)
		}
		p, unhealthyAt, _ = feel(p, now, now+85*ms, now+150*ms)
		if unhealthyAt != now+85*ms {
			t.Fatalf("not unhealthy after 85 ms: %+v", p)
		}
		now += 150 * ms // the write is done
		p, _, wellAt = feel(p, 0, now+LookEvery, now+2*maxTrustAfter)
		if wellAt != now+trust {
			t.Fatalf("healthy again after %d ms, want %d", (wellAt-now)/ms, trust/ms)
		}
		now, trust = wellAt, min(2*trust, maxTrustAfter)
		p.LookedAt = now
	}
	now += forgetSlowAfter + maxTrustAfter
	p, _, _ = feel(p, 0, p.LookedAt, now)
	p, _, _ = feel(p, now, now, now+100*ms)
	if _, _, wellAt := feel(p, 0, now+105*ms, now+2*maxTrustAfter); wellAt != now+100*ms+minTrustAfter {
		t.Errorf("after a long time without slow writes: healthy again after %d ms, want minTrustAfter", (wellAt-now)/ms-100)
	}
}

// Neither back-to-back short writes nor a pause of the process during a write count as a slow write.
func TestShortWritesAndPausesAreNotSlow(t *testing.T) {
	p := Tracker{SlowAfter: 80 * ms, LookedAt: 1000 * ms}
	now := int64(1000 * ms)
	for range 10 {
		p, _, _ = feel(p, now, now, now+70*ms)
		now += 71 * ms
	}
	if p.SlowAt != 0 {
		t.Errorf("short writes: got %+v, want the disk never slow", p)
	}
	p, _, _ = feel(p, now, now, now+20*ms)
	p = Judge(p, now, now+2000*ms)
	p = Judge(p, now, now+2005*ms)
	if p.SlowAt != 0 {
		t.Errorf("pause of the process: got %+v, want the disk never slow", p)
	}
}

// watchWrites checks a disk every LookEvery, and returns its states as one character per 10 ms: healthy (.),
// stalled (s) or slow (S). writes has the start and end of each write, in ms. A neighbour's disk is faster from
// outrunFrom to outrunTo.
func watchWrites(writes [][2]int64, outrunFrom, outrunTo int64) string {
	const start = 1000 * ms
	health, outrunAt, states := Tracker{SlowAfter: 70 * ms, LookedAt: start}, int64(0), ""

	for at := int64(0); at < 300; at += LookEvery / ms {
		write := int64(0)
		for _, w := range writes {
			if w[0] <= at && at < w[1] {
				write = start + w[0]*ms
			}
		}
		if outrunFrom <= at && at < outrunTo {
			outrunAt = start + at*ms
		}

		health = JudgeWrites(health, write, outrunAt, start+at*ms)
		if at%10 == 5 {
			states += map[State]string{Healthy: ".", Stalled: "s", Slow: "S"}[health.State]
		}
	}

	return states
}

func TestDiskIsSlowOnlyIfNeighbourIsFaster(t *testing.T) {
	for name, c := range map[string]struct {
		writes   [][2]int64
		from, to int64
		want     string
	}{
		"all disks stall":             {[][2]int64{{0, 250}}, 0, 0, "..sssssssssssssssssssssss....."},
		"only this one does":          {[][2]int64{{0, 250}}, 60, 300, "..sssssSSSSSSSSSSSSSSSSSS....."},
		"its write is in time":        {[][2]int64{{0, 70}}, 60, 300, "..sssss......................."},
		"the stall reaches the other": {[][2]int64{{0, 250}}, 60, 80, "..sssssSSSSSsssssssssssss....."},
		"the next write is fast":      {[][2]int64{{0, 100}, {100, 105}, {105, 115}}, 60, 300, "..sssssSSS...................."},
		"the next write is slow, too": {[][2]int64{{0, 100}, {100, 200}}, 60, 300, "..sssssSSSSSSSSSSSSS.........."},
	} {
		if got := watchWrites(c.writes, c.from, c.to); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}
}

// Each of four staggered writes is the oldest for only a quarter of its duration, but must be timed whole.
func TestOverlappingWritesAreTimedFromTheirStart(t *testing.T) {
	const milli, start = int64(1e6), int64(1e9)
	health := Tracker{SlowAfter: 70 * milli, LookedAt: start}

	for now, oldest := start, start; now < 2*start; now += LookEvery {
		if now-oldest >= 100*milli {
			oldest += 25 * milli
		}
		if health = JudgeWrites(health, oldest, now, now); health.Waited != now-oldest {
			t.Fatalf("the oldest write has taken %d ms, but got %d", (now-oldest)/milli, health.Waited/milli)
		}
	}
}

// Rule R29. The requests that queued behind a slow write cannot afford a second one.
func TestDiskStaysSlowUntilTheNextWriteIsDone(t *testing.T) {
	const first, second = 1000 * ms, 1100 * ms
	p := Tracker{SlowAfter: 70 * ms, LookedAt: first}
	for now := first; now < second; now += LookEvery {
		p = JudgeWrites(p, first, now, now)
	}

	for now := second; now < second+50*ms; now += LookEvery {
		if p = JudgeWrites(p, second, now, now); p.State != Slow {
			t.Fatalf("%d ms into the second write: got the state %v, want Slow", (now-second)/ms, p.State)
		}
	}
	if p = JudgeWrites(p, 0, second+50*ms, second+50*ms); p.State != Healthy {
		t.Errorf("after the second write: got the state %v, want Healthy", p.State)
	}
}
