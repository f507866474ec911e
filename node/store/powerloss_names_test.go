package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"tandem/internal/slow"
	"tandem/node/wal"
	"tandem/node/wal/format"
	"tandem/shard"
	"tandem/shard/space"
	"tandem/shard/views"
	"tandem/shard/walcheck"
)

// scripts are the functions that losePower can run, by name. Each prints a line whenever something must have become
// durable.
var scripts = map[string]func(root string) error{"wal": walScript, "aside": asideScript, "files": filesScript}

// runScript runs a script in the child process of losePower, and exits.
func runScript(name string) {
	if err := scripts[name](os.Getenv(scriptRoot)); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	fmt.Println("done")
	os.Exit(0)
}

const (
	scriptData    = "volume/data" // the data directory of walScript; neither level exists before
	scriptBatches = 6
)

// walScript writes one batch to each segment of a new store, and prints its sequence number. It gets its segment files
// in every way that a node does: zeroed on demand, zeroed in advance, and recycled. They grow and shrink, and the last
// rejects a spare that is too large.
func walScript(root string) error {
	dir := filepath.Join(root, scriptData)
	db, err := openForTest(Options{Data: dir, Shards: 1, CacheMB: 1})
	if err != nil {
		return err
	}
	if db, err = AddFamilies(db, nil); err != nil {
		return err
	}
	l, err := BeginLog(db, format.Recovery{}, 1, nil)
	if err != nil {
		return err
	}

	for n := uint64(1); n <= scriptBatches; n++ {
		size := [...]int64{1, 4, 8, 1, 4, 1}[n-1] * space.MinSegmentBytes
		if l, err = wal.NextSegment(wal.WithSegmentBytes(l, size), 1); err != nil || wal.StateOf(l).Bytes != size {
			return errors.Join(fmt.Errorf("got %+v, want a segment of %d bytes", wal.StateOf(l), size), err)
		}
		part := RaftPart(RaftFamilyID(db), []views.SavedEntry{{Key: "h", Value: []byte{byte(n)}}}, nil)
		if l, err = Commit(db, l, part); err != nil {
			return err
		}
		fmt.Println(n)

		switch n {
		case 1:
			path, _ := wal.NeedsSpare(dir)
			err = wal.KeepSpare(dir, wal.CreateZeroFile(path, 4*space.MinSegmentBytes))
		case 3:
			err = errors.Join(Flush(db, true), wal.SaveFlush(l, n))
			l = wal.AdoptSavedFlush(l, n)
		case 4:
			err = errors.Join(wal.PruneSegment(wal.SegmentPath(dir, 1), false), wal.PruneSegment(wal.SegmentPath(dir, 2), true))
		case 5:
			err = wal.PruneSegment(wal.SegmentPath(dir, 3), true)
		case 6:
			path, _ := wal.NeedsSpare(dir)
			err = errors.Join(wal.KeepSpare(dir, wal.CreateZeroFile(path, size)), wal.DropSpare(dir))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkSegments checks that the segments in a data directory are consecutive and each has its own header. This
// release's recovery tolerates a reused file that has a later segment's header under its old name, but a node that is
// downgraded to an earlier release does not.
func checkSegments(dir string) error {
	numbers, _, err := wal.ListSegments(dir)
	for i, number := range numbers {
		segment, bad := os.ReadFile(wal.SegmentPath(dir, number))
		if h, _ := format.ReadHeader(segment); h.Segment != number || number != numbers[0]+uint64(i) {
			return fmt.Errorf("of the segments %v, %d has the header of %d", numbers, number, h.Segment)
		}
		err = errors.Join(err, bad)
	}
	return err
}

// Whichever unsynced renames, creations and removals a power loss undoes, the WAL is intact and has every acknowledged
// batch.
func TestPowerLossKeepsTheWALWithoutUnsyncedNames(t *testing.T) {
	slow.Repetition(t, "it traces another process, and checks each state that a power loss could leave")
	t.Parallel()
	root := t.TempDir()
	ours := func(name string) bool { return name == "volume" || name == "data" || strings.HasSuffix(name, "wal") }

	// RocksDB's files are not modelled. They change rarely, so one copy serves many states.
	var db DB
	var opened []string
	losePower(t, "wal", root, ours, func(dir, printed string) error {
		if printed == "" {
			return nil
		}
		acknowledged, err := strconv.ParseUint(strings.Replace(printed, "done", fmt.Sprint(scriptBatches), 1), 10, 64)
		if err != nil {
			return err
		}

		live := filepath.Join(root, scriptData)
		if tables, _ := filepath.Glob(filepath.Join(live, "*.sst")); !slices.Equal(tables, opened) {
			copied := t.TempDir()
			if err = cloneFiles(live, copied); err != nil {
				return err
			}
			if db, err = Open(Options{Data: copied, Shards: 1, CacheMB: 1}, Mode{}); err != nil {
				return err
			}
			opened = tables
		}

		dir = filepath.Join(dir, scriptData)
		r, _, err := RecoverLog(db, dir, 0, nil)
		if err != nil {
			return err
		}
		verdict := walcheck.Judge(LogPieces(r.Pieces), nil, walcheck.Known{Broken: r.Damage != ""})
		if verdict.End != walcheck.CleanEnd || r.Last < acknowledged {
			return fmt.Errorf("the WAL ends at batch %d: %+v %s", r.Last, verdict, r.Damage)
		}
		return checkSegments(dir)
	})
}

// asideFiles are the files of the store that asideScript sets aside.
var asideFiles = []string{"000004.sst", "CURRENT", UnusableName, wal.DirName}

func asideScript(root string) error {
	_, err := SetAside(root, time.Unix(0, 0))
	return err
}

// A power loss while a store is set aside never leaves part of it to be opened, and the next start ends up with all of
// it in one directory.
func TestPowerLossNeverSplitsAStoreThatIsSetAside(t *testing.T) {
	slow.Repetition(t, "it traces another process, and checks each state that a power loss could leave")
	t.Parallel()
	root := t.TempDir()
	for _, name := range asideFiles {
		if err := os.WriteFile(filepath.Join(root, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	losePower(t, "aside", root, func(string) bool { return true }, func(dir, printed string) error {
		names, err := ListDir(dir)
		if err != nil {
			return err
		}
		if slices.Equal(names, asideFiles) && printed != "done" {
			return nil
		}
		if slices.Contains(names, UnfinishedAside) && printed != "done" {
			if _, err = SetAside(dir, time.Unix(1, 0)); err != nil {
				return err
			}
		}

		if names, err = ListDir(dir); err != nil || len(names) != 1 || names[0] == UnfinishedAside {
			return errors.Join(err, fmt.Errorf("the data directory has %v", names))
		}
		if moved, err := ListDir(filepath.Join(dir, names[0])); !slices.Equal(moved, asideFiles) {
			return errors.Join(err, fmt.Errorf("%v were set aside", moved))
		}
		return nil
	})
}

// If a new store appears next to an unfinished move, its files do not replace those that were already moved.
func TestSetAsideNeverMixesTwoStores(t *testing.T) {
	dir := t.TempDir()
	moved := filepath.Join(dir, UnfinishedAside, "000004.sst")
	err := errors.Join(os.Mkdir(filepath.Dir(moved), 0o700), os.WriteFile(moved, []byte("first"), 0o600),
		os.WriteFile(filepath.Join(dir, "000004.sst"), []byte("second"), 0o600))
	if err != nil {
		t.Fatal(err)
	}

	if _, err = SetAside(dir, time.Unix(0, 0)); err == nil || !strings.Contains(err.Error(), UnfinishedAside) {
		t.Errorf("got %v, want an error that names %s", err, UnfinishedAside)
	}
	if text, err := os.ReadFile(moved); string(text) != "first" {
		t.Errorf("the moved file contains %q, want \"first\"; error %v", text, err)
	}
}

// filesScript writes each of the small files beside the store, and prints its name.
func filesScript(root string) error {
	if err := wal.WriteSyncNote(root, wal.SyncNote{Sequence: 1}, 0); err != nil {
		return err
	}
	fmt.Println(wal.SyncNoteName)

	if err := WriteMarks(root, map[int]shard.Mark{0: {Reason: "corrupt"}}); err != nil {
		return err
	}
	fmt.Println(MarksName)

	if err := MarkUnusable(root, ErrStaleStore); err != nil {
		return err
	}
	fmt.Println(UnusableName)
	return nil
}

// A file beside the store survives a power loss once the call that writes it has returned.
func TestPowerLossKeepsTheFilesBesideTheStore(t *testing.T) {
	slow.Repetition(t, "it traces another process, and checks each state that a power loss could leave")
	t.Parallel()
	losePower(t, "files", t.TempDir(), func(string) bool { return true }, func(dir, printed string) error {
		if printed == "" || printed == "done" {
			return nil
		}
		_, err := os.Stat(filepath.Join(dir, printed))
		return err
	})
}

// When they reused a pruned segment's file, earlier releases wrote the new header before the rename was synced. A power
// loss could then leave the new header under the old name. Recovery accepts such a file, but only if the database
// provably has every batch in it.
func TestRecycledHeaderUnderTheOldNameIsNotCorruption(t *testing.T) {
	t.Parallel()
	db, _ := storeWithSegments(t, 4, 2, func(string, int) {})
	note, err := ForWAL(db).ReadNote()
	mustSucceed(t, err)
	header := func(flushed uint64) []byte {
		return format.AppendHeader(nil, format.Header{LogID: note.LogID, Segment: 5, Flushed: flushed,
			Blocks: space.MinSegmentBytes / format.BlockSize})
	}

	for _, c := range []struct {
		name    string
		segment uint64
		written []byte
		corrupt bool
	}{
		{"a pruned segment", 1, header(2), false},
		{"a segment that is not flushed", 3, header(2), true},
		{"the open segment", 4, header(2), true},
		{"a database older than the header", 1, header(3), true},
		{"a batch of the later segment", 1, format.AppendBatch(header(2), note.LogID, 5, 5, 0, []byte("batch")), true},
	} {
		dir := copyOf(t, db.dir)
		file, err := os.OpenFile(wal.SegmentPath(dir, c.segment), os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		_, err = file.Write(c.written)
		if err = errors.Join(err, file.Close()); err != nil {
			t.Fatal(err)
		}

		r, err := recoverIn(t, dir)
		if err != nil || (r.Damage != "") != c.corrupt || r.Last != 4 {
			t.Errorf("%s: got last batch %d, corruption %q, error %v; want batch 4, corrupt: %v",
				c.name, r.Last, r.Damage, err, c.corrupt)
		}
	}
}
