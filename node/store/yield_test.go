package store

import (
	"errors"
	"math"
	"os"
	"slices"
	"testing"
	"time"
)

// The WAL has five segments of one batch each, and an empty sixth. RocksDB has flushed the first three batches.
func TestYieldSegmentsKeepsWhatAStartNeeds(t *testing.T) {
	for name, c := range map[string]struct {
		bytes   int64
		old     uint64 // the segments up to this one have only expired request ids
		garbled uint64 // a segment that is unreadable
		first   uint64 // the first segment that must remain
	}{
		"unflushed batches":   {math.MaxInt64, 6, 0, 4},
		"current request ids": {math.MaxInt64, 2, 0, 3},
		"no more than needed": {1, 6, 0, 2},
		"an unreadable one":   {math.MaxInt64, 6, 3, 3},
		"an unreadable last":  {math.MaxInt64, 6, 6, 1},
	} {
		dir := t.TempDir()
		db, err := openForTest(Options{Data: dir, Shards: 1, CacheMB: 1})
		if err != nil {
			t.Fatal(err)
		}
		found, _, _ := RecoverLog(db, dir, 0, nil)
		l, err := BeginLog(db, found, 1, nil)

		for batch := uint64(1); batch <= 5 && err == nil; batch++ {
			if l, err = Commit(db, l, ProbePart(nil)); err == nil {
				l, err = NextSegment(SetFlushed(l, min(batch, 3)), 1)
			}
		}
		for n := uint64(1); n <= c.old; n++ {
			err = errors.Join(err, os.Chtimes(SegmentPath(dir, n), time.Time{}, time.Now().Add(-time.Hour)))
		}
		for n := c.old + 1; n <= 6; n++ { // in the future, so that a slow test cannot make them expire
			err = errors.Join(err, os.Chtimes(SegmentPath(dir, n), time.Time{}, time.Now().Add(time.Hour)))
		}
		if c.garbled > 0 {
			err = errors.Join(err, os.Truncate(SegmentPath(dir, c.garbled), 1))
		}

		_, yieldErr := yieldSegments(dir, c.bytes)
		left, _, listErr := listSegments(dir)
		found, _, recoverErr := RecoverLog(db, dir, 0, nil)
		Close(db)

		if err = errors.Join(err, yieldErr, listErr, recoverErr); err != nil {
			t.Fatal(err)
		}
		if want := []uint64{1, 2, 3, 4, 5, 6}[c.first-1:]; !slices.Equal(left, want) {
			t.Errorf("%s: got segments %v, want %v", name, left, want)
		}
		if c.garbled == 0 && found.Damage != "" {
			t.Errorf("%s: recovery reports: %s", name, found.Damage)
		}
	}
}
