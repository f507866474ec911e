package wal

import (
	"os"
	"path/filepath"
	"testing"
)

func TestScratchFilesDoNotCountAsSegments(t *testing.T) {
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, DirName), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, name := range scratchNames {
		if err := os.WriteFile(filepath.Join(dir, DirName, name), []byte{0}, 0o644); err != nil {
			t.Fatal(err)
		}
	}

	if got := UsageOf(dir); got.Segments != 0 || got.SpareBytes != int64(len(scratchNames)) {
		t.Errorf("got %d segments and %d spare bytes, want 0 and %d", got.Segments, got.SpareBytes, len(scratchNames))
	}
}
