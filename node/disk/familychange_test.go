package disk

import (
	"bytes"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/space"
)

// startDisk runs the loops that write to a store, and returns the channel on which they report to the replicas.
// RunCorruptionMarks is left to the caller.
func startDisk(t *testing.T, w *bus.Wiring) <-chan []bus.StoredPosition {
	loop := bus.NewReplicaLoop()
	w.Loops = []*bus.ReplicaLoop{loop}
	w.ByShard = slices.Repeat(w.Loops, w.Layout.Shards)
	w.Marks = map[int]shard.Mark{}

	go RunWAL(&w.Node, &w.Replicas, WireWAL(w), nodetest.BeginWAL(t, w))
	go RunRocksDB(WireRocksDB(w))

	return loop.Stored
}

// awaitReports returns the next n reports that parts were stored, as "shard:LSN" or "shard:wiped".
func awaitReports(t *testing.T, stored <-chan []bus.StoredPosition, n int) string {
	t.Helper()

	var reports []string
	for len(reports) < n {
		select {
		case positions := <-stored:
			for _, p := range positions {
				if p.Wiped {
					reports = append(reports, fmt.Sprintf("%d:wiped", p.Shard))
				} else if !p.AlreadyReported {
					reports = append(reports, fmt.Sprintf("%d:%d", p.Shard, p.LSN))
				}
			}
		case <-time.After(time.Minute):
			t.Fatalf("got reports %v, want %d", reports, n)
		}
	}
	return strings.Join(reports, " ")
}

func dropPart(s int) store.Part {
	return store.Part{Shard: s, Wiped: true, Change: store.RenewCopy, AtOnce: true}
}

func writePart(db store.DB, s int, lsn uint64) store.Part {
	return store.EntriesPart(nodetest.EmptyCopy(db, s), []shard.Entry{nodetest.Entry(s, lsn, 1)}, true, 1)
}

// hasWrite reports whether RocksDB has the user that writePart creates.
func hasWrite(t *testing.T, db store.DB, s int, lsn uint64) bool {
	id := nodetest.Entry(s, lsn, 1).ID
	_, bucket := shard.ShardOf(nodetest.Layout, id)
	value, err := store.GetUser(db, s, shard.AppendKey(nil, bucket, id))
	if err != nil {
		t.Fatal(err)
	}
	return value != nil
}

// A drop must not block the writes of other shards. The test stalls the drop by not running RunCorruptionMarks, which
// the drop waits for.
func TestOtherShardsAreWrittenDuringADrop(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0, 2, 3)
	stored := startDisk(t, w)

	w.Disk <- []store.Part{writePart(w.DB, 0, 9), dropPart(0), writePart(w.DB, 0, 1), store.WipePart(3, 0)}
	if got := awaitReports(t, stored, 1); got != "0:9" {
		t.Fatalf("before the drop: got %q", got)
	}

	for lsn := uint64(1); lsn <= 3*bus.RocksDBQueueSize; lsn++ {
		w.Disk <- []store.Part{writePart(w.DB, 2, lsn)}
		if got, want := awaitReports(t, stored, 1), fmt.Sprint("2:", lsn); got != want {
			t.Fatalf("during the drop: got %q, want %q", got, want)
		}
	}

	go RunCorruptionMarks(&w.Node, w.DB, w.Marks, w.Corruption)
	if got := awaitReports(t, stored, 3); got != "0:wiped 0:1 3:wiped" {
		t.Fatalf("after the drop: got %q", got)
	}

	nodetest.AwaitRocksDB(t, &w.Storage)
	if hasWrite(t, w.DB, 0, 9) || !hasWrite(t, w.DB, 0, 1) || !hasWrite(t, w.DB, 2, 1) {
		t.Error("want exactly the write before the drop to be gone")
	}
}

// The parts of a shard that has no column family yet are addressed to family 0. That family holds the store's identity,
// which a wipe of the shard would delete. The WAL loop must create the shard's family and redirect the parts to it.
func TestFirstPartCreatesTheFamily(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0)
	stored := startDisk(t, w)
	go RunCorruptionMarks(&w.Node, w.DB, w.Marks, w.Corruption)
	if err := store.PutLocal(w.DB, store.RetentionKey, []byte("kept")); err != nil {
		t.Fatal(err)
	}

	w.Disk <- []store.Part{dropPart(4), store.WipePart(4, 0), writePart(w.DB, 4, 1), store.WipePart(5, 0)}
	if got := awaitReports(t, stored, 4); got != "4:wiped 4:wiped 4:1 5:wiped" {
		t.Fatalf("got %q", got)
	}

	local, err := store.GetLocal(w.DB, store.RetentionKey)
	if string(local) != "kept" || !slices.Equal(store.Shards(w.DB), []int{4, 5}) || !hasWrite(t, w.DB, 4, 1) {
		t.Errorf("got local key %q, error %v, shards %v; want the write in a new family", local, err, store.Shards(w.DB))
	}
}

func TestDropFreesTheFilesAndLogsOnlyDamage(t *testing.T) {
	dir := t.TempDir()
	w := nodetest.Wiring(t, dir, nodetest.Layout, 0, 0, 2)
	var log bytes.Buffer
	w.Log = slog.New(slog.NewTextHandler(&log, nil))
	stored := startDisk(t, w)
	go RunCorruptionMarks(&w.Node, w.DB, w.Marks, w.Corruption)

	w.Disk <- []store.Part{writePart(w.DB, 0, 1)}
	awaitReports(t, stored, 1)
	nodetest.AwaitRocksDB(t, &w.Storage)
	if err := store.FlushShard(w.DB, 0); err != nil {
		t.Fatal(err)
	}

	table := filepath.Join(dir, store.TablesOf(w.DB, 0).Names[0])
	isOpen := func() bool {
		links, _ := filepath.Glob("/proc/self/fd/*")
		return slices.ContainsFunc(links, func(link string) bool {
			path, _ := os.Readlink(link)
			return strings.HasPrefix(path, table)
		})
	}
	if !isOpen() {
		t.Fatalf("%s is not open", table)
	}

	w.Disk <- []store.Part{dropPart(0)}
	awaitReports(t, stored, 1)
	if log.Len() > 0 {
		t.Errorf("dropping an intact replica logged %q", &log)
	}
	for deadline := time.Now().Add(time.Minute); isOpen(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%s is still open", table)
		}
	}

	w.Corruption <- bus.CorruptionReport{Shard: 2, Mark: shard.Mark{Copy: store.FamilyID(w.DB, 2), Reason: "test"}}
	w.Disk <- []store.Part{dropPart(2)}
	awaitReports(t, stored, 1)
	if marks, err := store.ReadMarks(dir); len(marks) > 0 || !strings.Contains(log.String(), "is damaged") {
		t.Errorf("after dropping a corrupt replica: got marks %v, error %v, log %q", marks, err, &log)
	}
}

// The parts of a snapshot are serialized before their staged copy exists, and name the old copy's column family.
func TestAStagedCopyIsFilledBesideTheOldOne(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	stored := startDisk(t, w)
	go RunCorruptionMarks(&w.Node, w.DB, w.Marks, w.Corruption)

	stage := store.Part{Change: store.StageCopy}
	chunk := func(lsn uint64) store.Part {
		part := writePart(w.DB, 0, lsn)
		part.Staged, part.AtOnce, part.Last = true, true, 0
		return part
	}

	w.Disk <- []store.Part{writePart(w.DB, 0, 9), stage, chunk(1), {Change: store.UnstageCopy, Dropped: true}, stage, chunk(2)}
	if got := awaitReports(t, stored, 4); got != "0:9 0:0 0:0 0:0" {
		t.Fatalf("before the swap: got %q", got)
	}
	if !hasWrite(t, w.DB, 0, 9) || hasWrite(t, w.DB, 0, 1) || hasWrite(t, w.DB, 0, 2) {
		t.Error("before the swap: want only the old copy's write")
	}

	w.Disk <- []store.Part{{Last: 2, Change: store.SwapCopy, Wiped: true, AtOnce: true}}
	if got := awaitReports(t, stored, 1); got != "0:wiped" {
		t.Fatalf("after the swap: got %q", got)
	}
	if hasWrite(t, w.DB, 0, 9) || hasWrite(t, w.DB, 0, 1) || !hasWrite(t, w.DB, 0, 2) {
		t.Error("after the swap: want only the second snapshot's write")
	}
}

// RocksDB 7.8 corrupts a memtable if the wipe's second range meets a reservation there.
func TestAReplicaIsFilledBesideASuffix(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	stored := startDisk(t, w)
	suffix, want := nodetest.SuffixPart(w.DB, 0, nodetest.Log(0, 21, 25, 4)...)
	suffix.Suffix.Number = 1
	wipe := store.WipeAroundSuffix(0, store.FamilyID(w.DB, 0))

	nodetest.Overwrite(t, w.DB, 0, "t-old", "x")
	w.Disk <- slices.Concat([]store.Part{writePart(w.DB, 0, 9)}, wipe[:], []store.Part{writePart(w.DB, 0, 1), suffix})
	if got := awaitReports(t, stored, 6); got != "0:9 0:0 0:0 0:0 0:wiped 0:1" {
		t.Fatalf("got the reports %q, want the suffix stored before the flushes end", got)
	}
	nodetest.Overwrite(t, w.DB, 0, "t-new", "x")
	nodetest.AwaitRocksDB(t, &w.Storage)

	scan := store.OpenScan(w.DB, 0)
	defer store.CloseScan(scan)
	if got, err := store.LoadSuffix(scan); err != nil || got.End != want.End {
		t.Errorf("got the suffix %+v, %v; want %+v", got, err, want)
	}
	old, _ := store.GetUser(w.DB, 0, []byte("t-old"))
	added, _ := store.GetUser(w.DB, 0, []byte("t-new"))
	if hasWrite(t, w.DB, 0, 9) || !hasWrite(t, w.DB, 0, 1) || old != nil || added == nil {
		t.Error("want exactly the keys from before the wipe to be gone")
	}

	if got := lastOfLog([]store.Part{writePart(w.DB, 0, 2), suffix}); got.Last != 2 {
		t.Errorf("got LSN %d reported as written, want that of the log", got.Last)
	}
}

func TestLostWritesAreDroppedOnlyOnceTheyAreSetAside(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	stored := startDisk(t, w)
	go RunCorruptionMarks(&w.Node, w.DB, w.Marks, w.Corruption)
	w.Disk <- []store.Part{writePart(w.DB, 0, 1)}
	awaitReports(t, stored, 1)

	part, done := dropPart(0), make(chan error, 1)
	part.Aside, part.AsideKind = true, replica.Proof
	current := filepath.Join(w.Config.Data, "CURRENT") // an extract needs it, but the open store does not
	if err := os.Rename(current, current+".hidden"); err != nil {
		t.Fatal(err)
	}
	changeFamily(&w.Node, WireWAL(w), part, done)
	if err := <-done; err == nil {
		t.Fatal("the copy was dropped although it could not be set aside")
	}

	if err := os.Rename(current+".hidden", current); err != nil {
		t.Fatal(err)
	}
	w.Disk <- []store.Part{part}
	awaitReports(t, stored, 1)
	if aside := *w.Aside.Load(); len(aside) != 1 || aside[0].Kind != replica.Proof {
		t.Errorf("got the dropped copies %+v, want one with lost writes", aside)
	}
	if got, want := bus.RoomOf(w.Reclaimable, 1<<30, 1<<31), space.Room(1<<30, 1<<31); got != want {
		t.Errorf("got %d bytes of room, want %d: the copy never yields", got, want)
	}
}

func TestACopyIsSetAsideBeforeItIsWiped(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	stored := startDisk(t, w)
	aside := store.Part{Change: store.FlushCopy, AtOnce: true, Aside: true}
	w.Disk <- []store.Part{writePart(w.DB, 0, 9), aside, store.WipePart(0, store.FamilyID(w.DB, 0))}
	awaitReports(t, stored, 3)
	nodetest.AwaitRocksDB(t, &w.Storage)

	copies := *w.Aside.Load()
	if len(copies) != 1 {
		t.Fatalf("got the dropped copies %+v, want one", copies)
	}
	kept, err := store.OpenAsideCopy(copies[0].Path, t.TempDir())
	defer store.CloseStopped(kept)
	if err != nil {
		t.Fatal(err)
	}
	if !hasWrite(t, kept.DB, 0, 9) || hasWrite(t, w.DB, 0, 9) {
		t.Error("want the write in the dropped copy, and only there")
	}
}

// A replica that is corrupt at a start knows only an epoch, which says nothing about a loss before that start.
func TestTheEndOfAnUnreadCopyComesFromItsFiles(t *testing.T) {
	for _, newestIsReadable := range []bool{true, false} {
		w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
		stored := startDisk(t, w)
		entries := nodetest.Log(0, 1, 8, 1)
		target := nodetest.EmptyCopy(w.DB, 0)
		flush := store.Part{Change: store.FlushCopy, AtOnce: true}
		for _, some := range [][]shard.Entry{entries[:5], entries[5:]} {
			w.Disk <- []store.Part{store.EntriesPart(target, some, true, 1)}
			awaitReports(t, stored, 1)
			nodetest.AwaitRocksDB(t, &w.Storage)
			w.Disk <- []store.Part{flush}
			awaitReports(t, stored, 1)
		}

		want := shard.Position{Epoch: entries[7].Epoch, LSN: 8}
		if !newestIsReadable {
			tables, _ := filepath.Glob(filepath.Join(w.Config.Data, "*.sst"))
			if err := os.Truncate(tables[len(tables)-1], 10); err != nil {
				t.Fatal(err)
			}
			want.LSN = 5
		}

		flush.Aside, flush.AsideEnd = true, shard.Position{Epoch: 99}
		w.Disk <- []store.Part{flush}
		awaitReports(t, stored, 1)
		if copies := *w.Aside.Load(); len(copies) != 1 || copies[0].End != want {
			t.Errorf("got the dropped copies %+v, want one that ends at %v", copies, want)
		}
	}
}

func TestOnlyACopyThatWouldYieldCountsAsRoom(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	path, err := store.SetCopyAside(w.DB, 0, replica.Leftover, shard.Position{})
	if err != nil {
		t.Fatal(err)
	}

	for better, counts := range []bool{false, true, true} {
		answer := replica.LeaderAnswer{Verdict: replica.Verdict{Better: better}, Asked: 1, Until: math.MaxInt64}
		w.Answers.Store(&map[string]replica.LeaderAnswer{path: answer})
		pruned := store.PruneAsideCopies(asidePruning(&w.Node, w.DB, wireAside(w)))
		publishAside(&w.Node, wireAside(w), pruned)

		if got := bus.RoomOf(w.Reclaimable, 1<<30, 1<<31) > space.Room(1<<30, 1<<31); got != counts {
			t.Errorf("with %d better copies: got %t, want %t", better, got, counts)
		}
	}
}
