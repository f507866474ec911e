package dev

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
)

func TestOnlyRunningAggregatorsKeepTheirSnapshots(t *testing.T) {
	p := Plan{Dir: t.TempDir(), Aggregators: Aggregators{Names: []string{"aggregator-0"}}}
	stays := map[string]bool{"aggregator-0/users.snapshot": true, "aggregator-1/users.snapshot": false,
		"aggregator-1/notes.txt": true}
	files := fstest.MapFS{}
	for name := range stays {
		files[name] = &fstest.MapFile{}
	}
	if err := errors.Join(os.CopyFS(p.Dir, files), removeUnusedSnapshots(p)); err != nil {
		t.Fatal(err)
	}

	for name, want := range stays {
		if _, err := os.Stat(filepath.Join(p.Dir, name)); (err == nil) != want {
			t.Errorf("%s: got %v, want it to stay: %t", name, err, want)
		}
	}
}
