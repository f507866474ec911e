package store

import (
	"os"
	"path/filepath"
	"testing"
)

func TestScratchFilesDoNotCountAsSegments(t *testing.T) {
	dir := t.TempDir()
	db, err := openForTest(Options{Data: dir, Shards: 1, CacheMB: 8})
	if err != nil {
		t.Fatal(err)
	}
	defer Close(db)

	if err := os.MkdirAll(filepath.Join(dir, logDirName), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, name := range scratchNames {
		if err := os.WriteFile(filepath.Join(dir, logDirName, name), []byte{0}, 0o644); err != nil {
			t.Fatal(err)
		}
	}

	if got := ReadStats(db); got.LogSegments != 0 || got.LogSpare != int64(len(scratchNames)) {
		t.Errorf("got %d segments and %d spare bytes, want 0 and %d", got.LogSegments, got.LogSpare, len(scratchNames))
	}
}
