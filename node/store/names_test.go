package store

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"
)

// logStart is how a file of RocksDB's WAL begins: a record's header, and a sequence number.
const logStart = "CRC.\x20\x00\x01" + "\x07\x00\x00\x00\x00\x00\x00\x00"

func createFiles(t *testing.T, dir string, paths ...string) {
	for _, path := range paths {
		mustDo(t, os.CopyFS(dir, fstest.MapFS{path: {}}))
	}
}

func TestOnlyTheStoreIsMovedOrDeleted(t *testing.T) {
	own := strings.Fields(`000900.sst 000001.log 000902.dbtmp OPTIONS-000903.dbtmp LOG.old.1767366245000000 CURRENT.new wal/spare.wal
		ages.json scrub.json.new damaged.json left-out.json void.txt synced-to tandem-probe.tmp left-of-07.json
		left-of-07.json.20260102T030405.000Z look-1/CURRENT salvage-2/CURRENT extract-3/CURRENT`)
	foreign := strings.Fields(`.ssh/id_ed25519 lost+found/1 node.log CURRENT.txt MANIFEST-000005.bak LOGO saved.sst
		extract-users.sh look-here/a dropped-users.csv archive/notes.txt probe 2026.log 20260102.log 1.sst
		MANIFEST-2026 LOG.new archive/2026.log`)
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
	mustDo(t, os.WriteFile(filepath.Join(dir, in, "archive/000003.log"), []byte(logStart), 0o600))

	mustDo(t, FinishSwap(dir, SwapFor(dir, filepath.Join(dir, in), time.Now())))
	for _, path := range []string{".ssh/new", in + "/.ssh/old", "CURRENT", "archive/000003.log"} {
		_, err := os.Stat(filepath.Join(dir, path))
		mustDo(t, err)
	}
}

// strayNames are names that RocksDB or a node once took for its own.
var strayNames = strings.Fields(`LOG LOGBOOK.txt LOG.old LOG.old.1.gz LOG.old.2026 1.log 2026.log 202601.log 20260102.log
	7.sst 000007.ldb 000007.blob 7.dbtmp MANIFEST-1 OPTIONS-1 OPTIONS-000001.bak notes.trash 000002.log.trash probe
	archive/2026.log archive/20260102.log 20260103.log/notes extract-2026/notes look-1/notes extract-7
	dropped-2026-shard-01/notes`)

func TestStrayFilesSurviveAStore(t *testing.T) {
	for _, text := range []string{"", "Dear diary, today was a fine day.\n", "\xff\xfeU\x00T\x00F\x00-\x001\x006\x00\n\x00"} {
		for _, comesAt := range []int{0, 1} {
			dir, strays := t.TempDir(), fstest.MapFS{}
			for _, name := range strayNames {
				strays[name] = &fstest.MapFile{Data: []byte(text)}
			}

			for start := range 4 {
				if start == comesAt {
					mustDo(t, os.CopyFS(dir, strays))
				}
				names, err := ListDir(dir)
				if err != nil || ContainsStore(names) != (start > 0) {
					t.Fatalf("start %d: mistaken about the store among %q (error: %v)", start, names, err)
				}

				db, err := Open(Options{Data: dir, Shards: 3, CacheMB: 1}, Mode{Create: start == 0})
				mustDo(t, err)
				db, err = AddFamilies(db, []int{start % 3})
				mustDo(t, errors.Join(err, RenewManifest(db), ProbeDisk(dir), RemoveExtracts(dir)))
				Close(db)
			}
			if logs, _ := filepath.Glob(dir + "/000*.log"); len(logs) != 1 {
				t.Errorf("got the files %q of RocksDB's WAL, want only the latest", logs)
			}

			mustDo(t, errors.Join(BeginRecovery(dir, Swap{}), EndRecovery(dir)))
			if copies, _ := AsideCopies(dir); len(copies) > 0 {
				t.Errorf("got the dropped copies %+v", copies)
			}
			for _, name := range strayNames {
				if got, err := os.ReadFile(filepath.Join(dir, name)); err != nil || string(got) != text {
					t.Errorf("%s, which came before start %d: got %q (error: %v), want %q", name, comesAt, got, err, text)
				}
			}
		}
	}
}

func TestOtherFilesOutlastTheDirectoryOfADeletedCopy(t *testing.T) {
	const name = droppedPrefix + "20260102T150405.000Z-leftover-shard-07"
	dir := t.TempDir()
	for _, file := range strings.Fields("CURRENT 000009.sst FAMILY extract-1/000009.sst wal/spare.wal wal/notes users") {
		createFiles(t, dir, name+"/"+file)
	}

	if kept, _ := pruneWith(t, dir, answerOf(2, false, pruneTime+1), AsidePruning{}); len(kept) > 0 {
		t.Errorf("got the copies %+v, want none", kept)
	}
	left, _ := fs.Glob(os.DirFS(dir), "*/*")
	inWAL, _ := ListDir(filepath.Join(dir, "files-from-"+name, "wal"))
	if want := []string{"files-from-" + name + "/users", "files-from-" + name + "/wal"}; !slices.Equal(left, want) ||
		!slices.Equal(inWAL, []string{"notes"}) {
		t.Errorf("got %q and in the last %q, want %q and notes", left, inWAL, want)
	}
}
