package lag

import (
	"testing"
	"time"
)

const ms = int64(time.Millisecond)

func TestOnlyARepeatedDelayCounts(t *testing.T) {
	for name, c := range map[string]struct {
		began int64 // of the second delay; the first lasts from 0 to 300 ms
		want  bool
	}{
		"soon after the first": {500 * ms, true},
		"it spans the first":   {0, false},
		"a second later":       {1400 * ms, false},
	} {
		now := c.began + 310*ms
		d := NoteDelay(NoteDelay(Delays{}, 300*ms, 0, 300*ms), 310*ms, c.began, now)

		if got := ForMessage(Of(d.Repeated, now)); got > 600*ms != c.want {
			t.Errorf("%s: got a lag of %d ms, want one that covers two such delays: %t", name, got/ms, c.want)
		}
	}
}

func TestAPeakEndsWithinFourSeconds(t *testing.T) {
	for _, delay := range []int64{1, 50 * ms, int64(time.Hour)} {
		p := Raise(Peak{}, delay, ms)

		if got, want := Of(p, ms), min(delay, MaxDelay); got != want {
			t.Errorf("a delay of %d ns: got %d at once, want %d", delay, got, want)
		}
		if got := Of(p, 4001*ms); got != 0 {
			t.Errorf("a delay of %d ns: got %d after 4 s, want 0", delay, got)
		}
	}
}

func TestASlowDiskIsRememberedUntilItIsFastAgain(t *testing.T) {
	idle := NoteSync(Peak{}, 400*ms, 0)
	recovered := NoteSync(idle, ms, 10*ms)

	if got := Of(idle, 2000*ms); got < 100*ms {
		t.Errorf("2 s after the last sync, which was slow: got %d ms", got/ms)
	}
	if got := Of(recovered, 1010*ms); got != 0 {
		t.Errorf("1 s after a fast sync: got %d ms, want 0", got/ms)
	}
}

func TestSilenceExcludesThePause(t *testing.T) {
	pause := NotePause(Pause{}, 100*ms, 400*ms)

	for heardAt, want := range map[int64]int64{50: 150, 300: 100, 450: 50} {
		if got := Silence(pause, heardAt*ms, 500*ms); got != want*ms {
			t.Errorf("heard at %d ms: got %d ms, want %d", heardAt, got/ms, want)
		}
	}
}
