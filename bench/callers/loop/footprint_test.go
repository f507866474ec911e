package loop

import (
	"os"
	"path/filepath"
	"testing"
)

func TestFootprintCountsBlocksInAllDirectories(t *testing.T) {
	dir := t.TempDir()
	below := filepath.Join(dir, "node")
	if err := os.Mkdir(below, 0o700); err != nil {
		t.Fatal(err)
	}

	// The file has 2 MiB of data, followed by a hole.
	path, data := filepath.Join(below, "table"), []byte{}
	for seed := uint64(0); len(data) < 2*mebibyte; seed++ {
		data = AppendAccount(data, seed, 0)
	}
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(path, 100*mebibyte); err != nil {
		t.Fatal(err)
	}

	disk, memory, err := footprint(dir, []int{os.Getpid()})
	if err != nil {
		t.Fatal(err)
	}
	if disk < 0.5 || disk > 3 { // a file system may compress
		t.Errorf("got %.1f MiB of disk, want about 2", disk)
	}
	if memory < 2 {
		t.Errorf("got %.1f MiB of memory, want at least the file's data", memory)
	}
}
