package shard

import "testing"

const ms = int64(1000 * 1000)

// feel checks a disk every DiskLookEvery between from and to, while a write that began at write is in flight (0 for
// none). It returns when the disk became unhealthy and healthy, or -1 if it did not.
func feel(p DiskHealth, write, from, to int64) (after DiskHealth, unhealthyAt, wellAt int64) {
	unhealthyAt, wellAt = -1, -1
	for now := from; now <= to; now += DiskLookEvery {
		was := p.State != DiskHealthy
		p = JudgeDisk(p, write, now)
		switch {
		case p.State != DiskHealthy && !was:
			unhealthyAt = now
		case p.State == DiskHealthy && was:
			wellAt = now
		}
	}
	return p, unhealthyAt, wellAt
}

// A write that takes too long makes the disk unhealthy. It must then be fast for a while, and for longer after each
// relapse.
func TestRepeatedlySlowDiskIsDistrustedForLonger(t *testing.T) {
	p, now := DiskHealth{SlowAfter: 80 * ms, LookedAt: 1000 * ms}, int64(1000*ms)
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
		p, _, wellAt = feel(p, 0, now+DiskLookEvery, now+2*maxTrustAfter)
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
	p := DiskHealth{SlowAfter: 80 * ms, LookedAt: 1000 * ms}
	now := int64(1000 * ms)
	for range 10 {
		p, _, _ = feel(p, now, now, now+70*ms)
		now += 71 * ms
	}
	if p.SlowAt != 0 {
		t.Errorf("short writes: got %+v, want the disk never slow", p)
	}
	p, _, _ = feel(p, now, now, now+20*ms)
	p = JudgeDisk(p, now, now+2000*ms)
	p = JudgeDisk(p, now, now+2005*ms)
	if p.SlowAt != 0 {
		t.Errorf("pause of the process: got %+v, want the disk never slow", p)
	}
}
