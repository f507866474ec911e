package store

import (
	"bytes"
	"math"
	"os"
	"path/filepath"
	"testing"

	"tandem/shard"
)

func TestSavedClock(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, clockName)
	if got, err := ReadClock(dir); err != nil || got != (shard.SavedClock{}) {
		t.Errorf("without a file: got %+v, %v, want no reading", got, err)
	}

	file, err := OpenClock(dir)
	mustDo(t, err)
	defer file.Close()

	var text []byte
	longest := shard.SavedClock{Reading: math.MinInt64, Uptime: math.MinInt64, Wall: math.MinInt64}
	for _, want := range []shard.SavedClock{longest, {Reading: 777, Uptime: 2, Wall: 3}} {
		mustDo(t, SaveClock(file, want))
		text, _ = os.ReadFile(path)
		if got, err := ReadClock(dir); err != nil || got != want || len(text) != clockBytes {
			t.Errorf("got %+v, %v from %d bytes, want %+v from %d", got, err, len(text), want, clockBytes)
		}
	}

	for _, corrupt := range [][]byte{nil, text[:20], bytes.Replace(text, []byte("777"), []byte("977"), 1)} {
		mustDo(t, os.WriteFile(path, corrupt, 0o600))
		if got, err := ReadClock(dir); err == nil || got != (shard.SavedClock{}) {
			t.Errorf("%q: got %+v, %v, want an error and no reading", corrupt, got, err)
		}
	}
}
