package space

import "testing"

func TestOnlySmallFlushesPileUp(t *testing.T) {
	for _, c := range []struct {
		files, flushed, total uint64
		want                  int
	}{{1, 10, 250, 8}, {1, 11, 251, 4}, {6, 60, 300, 8}, {6, 150, 390, 4}, {2, 10, 10, 4}} {
		if got := FlushesPerCompaction(c.files, c.flushed, c.total); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestCompactionsFollowTheLoad(t *testing.T) {
	for name, c := range map[string]struct {
		writes, added, totalMiB uint64
		roomMiB                 int64
		want                    int
	}{
		"an import":                       {5000, 5000, 8, 1000, 16},
		"an import onto a full disk":      {5000, 5000, 8, 5, 4},
		"updates of a small shard":        {5000, 0, 20, 1000, 4},
		"updates of a large shard":        {5000, 0, 110, 1000, 12},
		"a few sign-ups after an import":  {200, 200, 20, 1000, 1},
		"steady updates after an import":  {500, 0, 20, 1000, 1},
		"a few sign-ups in a large shard": {200, 200, 120, 1000, 8},
		"rest":                            {10, 0, 20, 1000, 1},
		"rest on a full disk":             {10, 0, 20, 5, 4},
		"rest with little to gain":        {0, 0, 500, 1000, 8},
	} {
		load := Load{Writes: c.writes, Added: c.added, Records: 100_000}
		if got := FlushesUnderLoad(load, 2, 8<<20, c.totalMiB<<20, c.roomMiB<<20); got != c.want {
			t.Errorf("%s: got %d flushes, want %d", name, got, c.want)
		}
	}
}

func TestTheNodeCompactsWhatRocksDBWouldLeave(t *testing.T) {
	for name, c := range map[string]struct {
		writes, files, flushedKiB, totalKiB uint64
		roomKiB                             int64
		want                                bool
	}{
		"a small shard at rest":       {0, 1, 1, 100, 1e6, true},
		"nothing was flushed":         {0, 0, 0, 100, 1e6, false},
		"a small shard is written":    {1, 1, 1, 100, 1e6, false},
		"a full disk":                 {0, 1, 1, 100, 50, false},
		"a large shard at rest":       {0, 1, 1, 4000, 1e6, false},
		"a large shard of one file":   {1, 1, 4000, 4000, 1e6, true},
		"the first file of an import": {1000, 1, 4000, 4000, 1e6, false},
	} {
		load := Load{Writes: c.writes, Records: 1000}
		if got := CompactsAtRest(load, c.files, c.flushedKiB<<10, c.totalKiB<<10, c.roomKiB<<10); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
