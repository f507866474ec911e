package pipeline

import (
	"testing"
	"time"
)

// writeForASecond starts writes whenever it may, on a disk whose writes take the given time.
func writeForASecond(s State, takes time.Duration) (_ State, writes int) {
	var ends []int64
	for now := int64(0); now < int64(time.Second) || len(ends) > 0; {
		for now < int64(time.Second) && MayStart(s, false, now) {
			s = Start(s, false, now)
			ends = append(ends, now+int64(takes))
			writes++
		}
		now, ends = ends[0], ends[1:]
		s, _ = Finish(s, 0, int64(takes))
	}

	return s, writes
}

func TestWritesOverlapWithinTheBudgetOfAVolume(t *testing.T) {
	for takes := 700 * time.Microsecond; takes <= 20*time.Millisecond; takes += 100 * time.Microsecond {
		least := min(1400, MaxWrites*int(time.Second/takes))
		if _, writes := writeForASecond(State{}, takes); writes < least || writes >= 1500 {
			t.Errorf("syncs of %v: got %d writes a second, want %d to 1,499", takes, writes, least)
		}
	}
}

func TestOnlyAFastDiskIsWrittenInline(t *testing.T) {
	var s State
	for _, takes := range []time.Duration{200 * time.Microsecond, 2 * time.Millisecond, 300 * time.Microsecond} {
		if s, _ = writeForASecond(s, takes); Inline(s) != (takes < time.Millisecond) {
			t.Errorf("syncs of %v: got Inline = %v", takes, Inline(s))
		}
	}

	if s, _ = Finish(Start(s, false, 0), 0, int64(time.Second)); !Inline(s) {
		t.Error("one stall makes a fast disk count as slow")
	}
}
