package store

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
)

// TestASwapIsFinishedFromAnyPoint begins with each state in which an interruption can leave a directory.
func TestASwapIsFinishedFromAnyPoint(t *testing.T) {
	const in, out = asidePrefix + "in", asidePrefix + "out"
	both := Swap{Out: out, In: in}

	for name, c := range map[string]struct {
		swap  Swap
		files map[string]string
	}{
		"not begun": {both, map[string]string{"000001.sst": "new", "LOG": "new",
			in + "/000001.sst": "old", in + "/LOG": "old"}},
		"half out": {both, map[string]string{out + "/000001.sst": "new", "LOG": "new",
			in + "/000001.sst": "old", in + "/LOG": "old"}},
		"all out": {both, map[string]string{out + "/000001.sst": "new", out + "/LOG": "new",
			in + "/000001.sst": "old", in + "/LOG": "old"}},
		"half in": {Swap{In: in}, map[string]string{out + "/000001.sst": "new", out + "/LOG": "new",
			"000001.sst": "old", in + "/LOG": "old"}},
		"unusable": {Swap{}, map[string]string{out + "/000001.sst": "new", out + "/LOG": "new",
			"000001.sst": "old", "LOG": "old", UnusableName: ""}},
	} {
		dir, files := t.TempDir(), fstest.MapFS{}
		for path, text := range c.files {
			files[path] = &fstest.MapFile{Data: []byte(text)}
		}
		if err := errors.Join(os.CopyFS(dir, files), BeginRecovery(dir, c.swap)); err != nil {
			t.Fatal(err)
		}

		for range 2 {
			swap, err := PendingSwap(dir)
			if err = errors.Join(err, FinishSwap(dir, swap)); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		if err := CheckRecovered(dir); !errors.Is(err, ErrDataDir) {
			t.Errorf("%s: a node may start before the recovery has ended: %v", name, err)
		}
		if err := errors.Join(EndRecovery(dir), CheckRecovered(dir)); err != nil {
			t.Fatalf("%s: %v", name, err)
		}

		got := map[string]string{}
		err := fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			text, err := os.ReadFile(filepath.Join(dir, path))
			got[path] = string(text)
			return err
		})
		want := map[string]string{"000001.sst": "old", "LOG": "old", out + "/000001.sst": "new", out + "/LOG": "new"}
		if err != nil || !maps.Equal(got, want) {
			t.Errorf("%s: got files %v, error %v; want %v", name, got, err, want)
		}
	}
}
