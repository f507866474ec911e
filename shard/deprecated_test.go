package shard

import (
	"slices"
	"testing"
)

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

func TestSuffixesToEnd(t *testing.T) {
	suffixes := []Suffix{{Bytes: 30, Wall: 2000}, {}, {Bytes: 50, Wall: 3000}, {Bytes: 20, Wall: 1000}}

	for _, c := range []struct {
		name             string
		maxBytes, oldest int64
		want             []int
	}{
		{"exactly at both limits", 100, 1000, nil},
		{"one byte too many", 99, 0, []int{2}},
		{"the longest is not enough", 49, 0, []int{0, 2}},
		{"no space", 0, 0, []int{0, 2, 3}},
		{"too old", 100, 1001, []int{3}},
		{"an old one makes room", 80, 1001, []int{3}},
		{"an empty one has no age", 100, 4000, []int{0, 2, 3}},
	} {
		if got := slices.Sorted(slices.Values(SuffixesToEnd(suffixes, c.maxBytes, c.oldest))); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
