package store

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"
)

func createFiles(t *testing.T, dir string, paths ...string) {
	for _, path := range paths {
		mustDo(t, os.CopyFS(dir, fstest.MapFS{path: {}}))
	}
}

func TestOnlyTheStoreIsMovedOrDeleted(t *testing.T) {
	own := strings.Fields(`000900.sst 000901.log 000902.dbtmp OPTIONS-000903.dbtmp LOG.old.1 CURRENT.new wal/spare.wal
		ages.json scrub.json.new damaged.json left-out.json void.txt synced-to probe left-of-07.json
		left-of-07.json.20260102T030405.000Z look-1/CURRENT salvage-2/CURRENT extract-3/CURRENT`)
	foreign := strings.Fields(`.ssh/id_ed25519 lost+found/1 node.log CURRENT.txt MANIFEST-000005.bak LOGO saved.sst
		extract-users.sh look-here/a dropped-users.csv archive/notes.txt`)
	untouched := t.TempDir()
	createFiles(t, untouched, foreign...)
	want, _ := ListDir(untouched)

	for name, move := range map[string]func(dir string) error{
		"set aside": func(dir string) error { _, err := SetAside(dir, time.Now()); return err },
		"swapped":   func(dir string) error { return FinishSwap(dir, Swap{Out: asidePrefix + "out"}) },
	} {
		dir := t.TempDir()
		db, err := openForTest(Options{Data: dir, Shards: 3, CacheMB: 1})
		mustDo(t, err)
		Close(db)
		createFiles(t, dir, slices.Concat(own, foreign)...)

		mustDo(t, move(dir))
		copies, err := AsideCopies(dir)
		if len(copies) > 0 {
			t.Errorf("%s: got the dropped copies %+v", name, copies)
		}
		mustDo(t, errors.Join(err, RemoveExtracts(dir), BeginRecovery(dir, Swap{}), EndRecovery(dir)))

		left, _ := ListDir(dir)
		if left = slices.DeleteFunc(left, isAside); !slices.Equal(left, want) || RepairCurrent(dir, left) {
			t.Errorf("%s: got %q, want %q and no manifest", name, left, want)
		}
	}
}

func TestStoreReturnsWithoutTheFilesThatWereSetAsideWithIt(t *testing.T) {
	const in = asidePrefix + "in"
	dir := t.TempDir()
	createFiles(t, dir, ".ssh/new", in+"/.ssh/old", in+"/CURRENT", in+"/archive/000003.log")

	mustDo(t, FinishSwap(dir, SwapFor(dir, filepath.Join(dir, in), time.Now())))
	for _, path := range []string{".ssh/new", in + "/.ssh/old", "CURRENT", "archive/000003.log"} {
		_, err := os.Stat(filepath.Join(dir, path))
		mustDo(t, err)
	}
}
