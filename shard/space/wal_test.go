package space

import "testing"

func TestPruneLog(t *testing.T) {
	const mb, sec = 1 << 20, 1000 * 1000 * 1000
	segments := []LogSegment{{10, 4 * mb, 1 * sec}, {20, 4 * mb, 2 * sec}, {30, 4 * mb, 3 * sec}, {40, 4 * mb, 4 * sec}}
	for _, c := range []struct {
		name    string
		flushed uint64
		now     int64 // s
		inSync  bool
		keep    int64 // MiB
		want    int
	}{
		{"no segment is needed", 40, 100, true, 1024, 4},
		{"unflushed segments stay", 29, 100, true, 0, 2},
		{"nothing is flushed", 9, 100, true, 0, 0},
		{"unexpired request ids stay", 40, 22, true, 0, 2},
		{"a backup is away, and all of it is kept", 40, 100, false, 16, 0},
		{"a backup is away, and the WAL exceeds the limit", 40, 100, false, 15, 1},
		{"a backup is away, and nothing is kept", 40, 100, false, 0, 4},
		{"a backup is away, and nothing is flushed", 0, 100, false, 0, 0},
	} {
		if got := PruneLog(segments, c.flushed, c.now*sec, c.inSync, c.keep*mb); got != c.want {
			t.Errorf("%s: %d segments are pruned, want %d", c.name, got, c.want)
		}
	}
}

func TestFlushesGrowWithTheStore(t *testing.T) {
	for stored, limit := range map[int64]int64{0: FlushBytes, 90 << 20: FlushBytes, 300 << 20: 100 << 20, 1 << 40: MaxFlushBytes} {
		if NeedsFlush(limit-1, stored, 0) || !NeedsFlush(limit, stored, 0) || !NeedsFlush(1, stored, FlushIdle) {
			t.Errorf("with %d bytes stored, a flush must be due exactly at %d bytes, or when idle", stored, limit)
		}
	}
}

func TestLightWritesFlushOnlyIfTheirLogMatters(t *testing.T) {
	const due = KeepLogFor - FlushIdle
	if !FlushFreesLog(1<<20, 1<<20, due) || FlushFreesLog(1<<20, 1<<20, due-1) {
		t.Error("a small store must flush just in time for its WAL to be pruned")
	}
	if FlushFreesLog(1<<20, 1<<30, 100*due) || FlushFreesLog(0, 0, 100*due) {
		t.Error("a trickle into a large store, and an idle one, must not flush")
	}
}

func TestSegmentsFollowTheWrites(t *testing.T) {
	for name, c := range map[string]struct{ currentKiB, filledKiB, tookMs, wantKiB int64 }{
		"the first":             {0, 0, 0, 64},
		"a trickle":             {64, 64, 60_000, 64},
		"a burst":               {64, 64, 1, 256},
		"the spare for a burst": {256, 64, 1, 1024},
		"steady writes":         {512, 512, 1500, 512},
		"fewer writes":          {4096, 4096, 7000, 1024},
		"a huge batch":          {9000, 9000, 0, 4096},
	} {
		if got := NextSegmentBytes(c.currentKiB<<10, c.filledKiB<<10, c.tookMs*1e6); got != c.wantKiB<<10 {
			t.Errorf("%s: got %d bytes, want %d KiB", name, got, c.wantKiB)
		}
	}
}

func TestTheWALShrinksOnlyIfItsSpaceIsNotAllowed(t *testing.T) {
	const mb = 1 << 20
	for name, c := range map[string]struct {
		idle, overhead int64
		want           bool
	}{
		"light writes":            {idle: 0, overhead: 3*lightSegmentBytes + MinSegmentBytes},
		"a pause in light writes": {idle: 2 * FlushIdle, overhead: 2 * lightSegmentBytes},
		"a trickle after a burst": {idle: 0, overhead: 5 * mb, want: true},
		"at rest":                 {idle: KeepLogFor, overhead: MinSegmentBytes, want: true},
	} {
		if got := LogIsOversized(c.idle, c.overhead); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestOnlyOldUnflushedSegmentsAreOverdue(t *testing.T) {
	segments := []LogSegment{{Last: 1, Bytes: 1}, {Last: 2, Bytes: 2}, {Last: 3, Bytes: 4}, {Last: 4, Bytes: 8, Closed: 1}}
	if got := OverdueLog(segments, 1, KeepLogFor); got != 6 {
		t.Errorf("got %d bytes, want the 6 of the second and third segment", got)
	}
}
