package shard

import "testing"

func TestFlushDue(t *testing.T) {
	if FlushDue(0, 10*FlushIdle) || FlushDue(1, FlushIdle-1) || !FlushDue(1, FlushIdle) || !FlushDue(FlushBytes, 0) {
		t.Error("a flush must be due exactly at FlushBytes, or after FlushIdle with unflushed data")
	}
}

func TestGrantHold(t *testing.T) {
	hold := LogHold{Until: 1001}
	for free, want := range map[uint64]LogHold{9: {}, 10: hold} {
		if got := GrantHold(hold, free, 100); got != want {
			t.Errorf("with %d %% free: got %+v, want %+v", free, got, want)
		}
	}
}
