package diskhealth

import "testing"

// A read is queued only if it is likely to begin in time. While reads hang, hardly any read is queued.
func TestWhichReadsWait(t *testing.T) {
	pool := ReadPool{Places: 32}
	for range 100 {
		pool = NoteRead(pool, 5*ms)
	}
	now := int64(1000 * ms)
	for _, one := range []struct {
		busy, waiting int
		oldest        int64
		admitted      bool
	}{{0, 0, 0, true}, {31, 0, now - 900*ms, true}, {32, 0, now - 3*ms, true}, {32, 250, now - 3*ms, true},
		{32, 320, now - 3*ms, false}, {32, 0, now - 900*ms, true}, {32, 2, now - 900*ms, false}} {
		pool.Busy, pool.Waiting, pool.Oldest = one.busy, one.waiting, one.oldest
		if AdmitRead(pool, now+ReadWithin, now) != one.admitted {
			t.Errorf("%+v: got admitted %v, want %v", one, !one.admitted, one.admitted)
		}
	}
	if pool.Busy, pool.Waiting = 32, 10; AdmitRead(pool, now-1, now) {
		t.Error("a read past its deadline was queued")
	}
}
