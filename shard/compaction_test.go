package shard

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
		"an import":                  {5000, 5000, 8, 1000, 16},
		"an import onto a full disk": {5000, 5000, 8, 5, 4},
		"updates of a small shard":   {5000, 0, 20, 1000, 4},
		"updates of a large shard":   {5000, 0, 110, 1000, 12},
		"a few sign-ups":             {200, 200, 20, 1000, 4},
		"rest":                       {10, 0, 20, 1000, 1},
		"rest on a full disk":        {10, 0, 20, 5, 4},
		"rest with little to gain":   {0, 0, 500, 1000, 8},
	} {
		load := Load{Writes: c.writes, Added: c.added, Records: 100_000}
		if got := FlushesUnderLoad(load, 2, 8<<20, c.totalMiB<<20, c.roomMiB<<20); got != c.want {
			t.Errorf("%s: got %d flushes, want %d", name, got, c.want)
		}
	}
}
