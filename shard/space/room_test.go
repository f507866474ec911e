package space

import (
	"math"
	"testing"

	"tandem/shard/internal/base"
)

func TestRoom(t *testing.T) {
	const mib = 1 << 20

	for name, c := range map[string]struct {
		free, total uint64
		want        int64
	}{
		"a tiny disk keeps a third":     {100 * mib, 150 * mib, 50 * mib},
		"a small disk keeps 96 MiB":     {100 * mib, 512 * mib, 4 * mib},
		"a medium disk keeps an eighth": {500 * mib, 4096 * mib, -12 * mib},
		"a large disk keeps 1 GiB":      {3 << 30, 1 << 40, 2 << 30},
		"a full disk":                   {0, 1 << 40, -1 << 30},
		"an unknown size":               {0, 0, math.MaxInt64 / 2},
		"an unlimited file system":      {math.MaxUint64, math.MaxUint64, math.MaxInt64/2 - 1<<30},
	} {
		if got := Room(c.free, c.total); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestYieldLog(t *testing.T) {
	segments := []LogSegment{{Last: 1, Bytes: 4}, {Last: 2, Bytes: 4}, {Last: 3, Bytes: 4, Closed: 1}}

	for name, c := range map[string]struct {
		flushed    uint64
		now, bytes int64
		want       int
	}{
		"there is room":            {3, KeepLogFor, -1, 0},
		"no more than is needed":   {3, KeepLogFor, 5, 2},
		"everything":               {3, base.RememberFor + 1, 100, 3},
		"unflushed writes stay":    {1, KeepLogFor, 100, 1},
		"current request ids stay": {3, base.RememberFor, 100, 2},
	} {
		if n, freed := YieldLog(segments, c.flushed, c.now, c.bytes); n != c.want || freed != int64(4*n) {
			t.Errorf("%s: got %d segments of %d bytes, want %d", name, n, freed, c.want)
		}
	}
}

func TestFlushEarly(t *testing.T) {
	if !FlushEarly(6<<20, 20<<20, 160<<20) {
		t.Error("a nearly full disk waits until the flush no longer fits")
	}
	if FlushEarly(FlushBytes-1, 500<<20, 1<<40) || FlushEarly(1, 0, 0) {
		t.Error("a disk with enough free space is flushed early")
	}
}

func TestStagingNeeds(t *testing.T) {
	const mib = 1 << 20

	if got := StagingNeeds(10*mib, 30*mib, 32*mib); got != 48*mib {
		t.Errorf("a small shard: got %d MiB, want room for all of it in the WAL too", got/mib)
	}
	if got := StagingNeeds(1000*mib, 3000*mib, 2*mib); got != 1064*mib {
		t.Errorf("a large shard: got %d MiB, want room for the WAL of 12 s and one flush", got/mib)
	}
}

func TestEventsAreNeitherGarbageNorFreeToCompact(t *testing.T) {
	// The shard consists mostly of events. Many of its users were deleted, and a few events were just trimmed.
	g := Garbage{Users: 100_000, Deletes: 10_000, Bytes: 200 << 20, Refilled: true}
	space := EventSizes{Files: 100 << 20, Live: 94 << 20, Trimmed: 1 << 20}

	g = WithoutEvents(g, space)
	if _, due := ReclaimSampled(g, Sample{Users: 1000, Bytes: 100_000}, 24); due || g.Refilled {
		t.Errorf("%+v is compacted for the sake of its retained events", g)
	}

	g.Users = 0
	if room := RoomWithEvents(g, space); room < space.Live {
		t.Errorf("got room for %d bytes, want at least the %d of the events", room, space.Live)
	}
}

func TestAnEmptyNodeInheritsWhatDeletesLeast(t *testing.T) {
	for _, c := range []struct {
		others []Retention
		want   Retention
	}{
		{[]Retention{{}, {}}, Retention{}},
		{[]Retention{{For: 1, MaxBytes: 9}, {For: 5, MaxBytes: 2}, {}}, Retention{For: 5, MaxBytes: 9}},
		{[]Retention{{For: 1}, {For: Forever, MaxBytes: 2}}, Retention{For: Forever}},
	} {
		if got := LongestRetention(c.others); got != c.want {
			t.Errorf("%+v: got %+v, want %+v", c.others, got, c.want)
		}
	}
}

func TestRepairsHoldTheWAL(t *testing.T) {
	segments := []LogSegment{{Last: 10, Closed: 100}, {Last: 20, Closed: 200}, {Last: 30, Closed: 300}}

	for name, c := range map[string]struct {
		hold LogHold
		want int
	}{
		"a catch-up":           {LogHold{After: 15, Since: math.MaxInt64, Until: 1001}, 1},
		"a snapshot":           {LogHold{After: math.MaxUint64, Since: 250, Until: 1001}, 2},
		"a repair that stalls": {LogHold{Until: 1000}, 3},
	} {
		if got := Unheld(segments, []LogHold{{}, c.hold}, 1000); got != c.want {
			t.Errorf("%s: got %d deletable segments, want %d", name, got, c.want)
		}
	}
}
