package wal

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"tandem/node/wal/format"
	"tandem/shard/space"
)

// readAll reads a WAL to its end, and returns the sequence number of the last batch.
func readAll(db Database) (last uint64, err error) {
	r, err := OpenReader(db, 0)
	for err == nil {
		var batch []byte
		if r, batch, err = NextBatch(r); batch == nil {
			break
		}
		last = binary.LittleEndian.Uint64(batch)
	}
	CloseReader(r)
	return last, err
}

// A torn append of an earlier process is not corruption: the WAL continues in the next segment. An acknowledged batch
// that is unreadable is corruption.
func TestReadingContinuesAfterATornAppend(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	l, err := Begin(db, format.Recovery{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	l = appendBatch(t, l, 100)
	end := l.next
	appendBatch(t, appendBatch(t, l, 9000), 100)
	path := SegmentPath(db.Dir, 1)
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if last, err := readAll(db); err != nil || last != 3 {
		t.Fatalf("intact WAL: got last batch %d, error %v; want 3", last, err)
	}
	text[(end+1)*format.BlockSize+100] ^= 1 // in the second block of the second batch
	if err = os.WriteFile(path, text, 0o644); err != nil {
		t.Fatal(err)
	}
	if last, err := readAll(db); !errors.Is(err, ErrCorrupt) || last != 1 {
		t.Errorf("unreadable batch before an intact one: got last batch %d, error %v; want 1 and ErrCorrupt", last, err)
	}
	clear(text[(end+1)*format.BlockSize:]) // the second batch was the last, and is torn
	if err = os.WriteFile(path, text, 0o644); err != nil {
		t.Fatal(err)
	}
	found, err := recoverLog(db)
	next, bad := Begin(db, found, 2, nil)
	if err = errors.Join(err, bad); err != nil {
		t.Fatal(err)
	}
	appendBatch(t, next, 100)
	if last, bad := readAll(db); bad != nil || err != nil || last != found.Last+1 {
		t.Errorf("after a torn append: got last batch %d, want %d; error %v", last, found.Last+1, errors.Join(bad, err))
	}
}

// logOfBatches returns a database whose WAL has the given number of batches, of one to five blocks each.
func logOfBatches(t *testing.T, batches int) Database {
	t.Helper()
	db := newDatabase(t)
	l, err := Begin(db, format.Recovery{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	for n := range batches {
		l = appendBatch(t, l, 100+n%5*format.BlockSize)
	}
	return db
}

// firstFrom opens the WAL at a sequence number, and returns that of the first batch read, or 0 if there is none.
func firstFrom(t *testing.T, db Database, from uint64) uint64 {
	t.Helper()
	r, err := OpenReader(db, from)
	batch := []byte(nil)
	if err == nil {
		r, batch, err = NextBatch(r)
	}
	if CloseReader(r); err != nil {
		t.Fatalf("reading from batch %d: %v", from, err)
	}
	if batch == nil {
		return 0
	}
	return binary.LittleEndian.Uint64(batch)
}

// A repair opens the WAL once per shard. Reading a whole segment each time would stall a node just after it took over.
func TestABatchIsFoundWithoutReadingItsSegment(t *testing.T) {
	const batches = 400 // in two segments
	db := logOfBatches(t, batches)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for from := uint64(1); from <= batches; from++ {
		if first := firstFrom(t, db, from); first != from {
			t.Fatalf("opened at batch %d, got batch %d first", from, first)
		}
	}
	runtime.ReadMemStats(&after)
	if each := (after.TotalAlloc - before.TotalAlloc) / batches; each > space.MaxSegmentBytes/4 {
		t.Errorf("finding a batch allocates %d bytes, want at most a quarter of a segment", each)
	}
	if first := firstFrom(t, db, batches+1); first != 0 {
		t.Errorf("after the end of the WAL: got batch %d, want none", first)
	}
}

// Whichever block is corrupt, only its batch is skipped.
func TestOpenReaderSkipsOnlyTheCorruptBatch(t *testing.T) {
	t.Parallel()
	const batches = 7
	db := logOfBatches(t, batches)
	path := SegmentPath(db.Dir, 1)
	segment, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	header, _ := format.ReadHeader(segment)
	for at := format.BlockSize; ; at += format.BlockSize {
		corrupt := format.SequenceOf(segment[at:], header.LogID, 1)
		if corrupt == 0 {
			return
		}
		segment[at+100] ^= 1
		if err = os.WriteFile(path, segment, 0o644); err != nil {
			t.Fatal(err)
		}
		segment[at+100] ^= 1
		for from := uint64(1); from <= batches; from++ {
			want := from
			if from == corrupt {
				want = (from + 1) % (batches + 1) // none follows the last
			}
			if first := firstFrom(t, db, from); first != want {
				t.Errorf("batch %d is corrupt: opened at %d, got batch %d first, want %d", corrupt, from, first, want)
			}
		}
	}
}

func TestFailedOpenReaderLeaksNoFile(t *testing.T) {
	db := logOfBatches(t, 1)
	unreadable := SegmentPath(db.Dir, 4) // a directory, which the search reaches after two empty segments
	if err := errors.Join(os.WriteFile(SegmentPath(db.Dir, 2), nil, 0o644),
		os.WriteFile(SegmentPath(db.Dir, 3), nil, 0o644), os.Mkdir(unreadable, 0o755)); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenReader(db, 2); !errors.Is(err, syscall.EISDIR) {
		t.Fatalf("got %v, want EISDIR", err)
	}
	open, _ := filepath.Glob("/proc/self/fd/*")
	for _, link := range open {
		if path, _ := os.Readlink(link); path == unreadable {
			t.Errorf("%s is still open", path)
		}
	}
}
