package store

import (
	"bufio"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/internal/slow"
	"tandem/node/wal"
	"tandem/node/wal/format"
	"tandem/shard"
	"tandem/shard/space"
	"tandem/shard/walcheck"
)

var powerLosses = flag.Int("power.losses", 15, "how many images of a file system TestPowerLoss checks")

const (
	writerDirVar = "TANDEM_TEST_WRITER" // if set, this process is the writer, in that directory
	readerDirVar = "TANDEM_TEST_READER" // if set, this process reads that directory as a starting node does
	writerUsers  = 1500
	imageBytes   = 192 << 20
)

// writerEntry returns the write for a batch's sequence number. It updates one user, and puts the number into its name.
func writerEntry(sequence uint64, lsn uint64) shard.Entry {
	return shard.Entry{Request: [16]byte{1}, Result: shard.Updated, ID: fmt.Sprint("u", sequence*7919%writerUsers),
		Name: fmt.Sprint(sequence, " ", strings.Repeat("n", int(sequence*31%9000))), Email: "e", Epoch: 1, LSN: lsn}
}

// runWriter writes batches of one user each until it is killed, and prints each sequence number once it is durable.
// Like a node, it flushes and prunes, and its segments grow and shrink.
func runWriter(dir string) error {
	held := heldBy(testLayout, 0)
	db, err := openForTest(Options{Data: dir, Shards: testLayout.Shards, CacheMB: 1})
	if err == nil {
		db, err = AddFamilies(db, held)
	}
	r := format.Recovery{}
	if err == nil {
		r, _, err = RecoverLog(db, dir, 0, nil)
	}
	if err == nil {
		err = Replay(db, r)
	}
	l := wal.Log{}
	if err == nil {
		l, err = BeginLog(db, r, 1, held)
	}
	begun, oldest, bytes := uint64(0), uint64(1), 0
	counts, lsns := map[int]*Buckets{}, map[int]uint64{}
	lasts := map[uint64]uint64{} // by segment
	var batch []byte
	for err == nil {
		n := writerEntry(l.Sequence+1, 0)
		at, _ := shard.ShardOf(testLayout, n.ID)
		at = held[at%len(held)]
		if counts[at] == nil {
			counts[at] = &Buckets{}
		}
		lsns[at]++
		n.LSN = lsns[at]
		part := EntriesPart(Copy{testLayout, at, FamilyID(db, at), counts[at], nil, nil}, []shard.Entry{n}, lsns[at] == 1, 1)
		before := wal.StateOf(l)
		l, batch = EncodeBatch(db, l, []Part{part}, batch)
		if blocks, needed := wal.NeedsSegment(l, batch); needed {
			lasts[before.Segment] = before.Sequence
			l, err = wal.NextSegment(wal.WithSegmentBytes(l, space.MinSegmentBytes<<(before.Segment%5)), blocks)
		}
		if err == nil {
			l, err = wal.Append(l, batch)
		}
		if err == nil {
			err = WriteBatch(db, batch)
		}
		if err != nil {
			break
		}
		fmt.Println(wal.StateOf(l).Sequence)
		if bytes += len(batch); bytes > 1<<20 && begun == 0 {
			begun, bytes = wal.StateOf(l).Sequence, 0
			err = Flush(db, false)
		}
		if begun > 0 && Flushed(db) {
			err = errors.Join(err, wal.SaveFlush(l, begun))
			l, begun = wal.AdoptSavedFlush(l, begun), 0
		}
		if after := wal.StateOf(l); after.Segment > oldest && lasts[oldest] <= after.Flushed {
			err = errors.Join(err, wal.PruneSegment(wal.SegmentPath(dir, oldest), oldest%2 == 0))
			oldest++
		}
	}
	return err
}

// readResult is what the reader process found in a data directory.
type readResult struct {
	Users map[string]uint64 // by id: the sequence number stored in the user's name
	Last  uint64
	Torn  bool
	Error string
}

// TestMain runs this binary as a traced script, a reader or a writer if the environment says so.
func TestMain(m *testing.M) {
	if name := os.Getenv(scriptName); name != "" {
		runScript(name)
	}
	if dir := os.Getenv(readerDirVar); dir != "" {
		users, r, err := readStore(dir)
		l := readResult{Users: users, Last: r.Last, Torn: slices.ContainsFunc(r.Pieces,
			func(p format.Piece) bool { return p.Kind != format.Whole })}
		if err != nil {
			l.Error = err.Error()
		}
		_ = json.NewEncoder(os.Stdout).Encode(l)
		os.Exit(0) // exiting closes the files of RocksDB
	}
	if dir := os.Getenv(writerDirVar); dir != "" {
		fmt.Fprintln(os.Stderr, runWriter(dir))
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// run runs an external command.
func run(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %v: %s", args, err, out)
	}
}

// keepMounted keeps a file system in use until the test ends, as another test's mount namespace may.
func keepMounted(t *testing.T, dir string) {
	t.Helper()
	f, err := os.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
}

// awaitStop waits until every thread of a process has stopped after SIGSTOP.
func awaitStop(t *testing.T, pid int) {
	t.Helper()
	for {
		tasks, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
		if err != nil || len(tasks) == 0 {
			t.Fatal("the writer has exited", err)
		}
		still := true
		for _, path := range tasks {
			text, err := os.ReadFile(path)
			after := string(text[strings.LastIndex(string(text), ")")+1:])
			still = still && err == nil && strings.HasPrefix(after, " T")
		}
		if still {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

// readStore opens a store as a starting node does, and returns the sequence number stored in each user. Corruption of
// the WAL is an error.
func readStore(dir string) (users map[string]uint64, r format.Recovery, err error) {
	held := heldBy(testLayout, 0)
	db, err := openForTest(Options{Data: dir, Shards: testLayout.Shards, CacheMB: 1})
	if err != nil {
		return nil, r, err
	}
	if r, _, err = RecoverLog(db, dir, 0, nil); err != nil {
		return nil, r, err
	}
	v := walcheck.Judge(LogPieces(r.Pieces), held, walcheck.Known{Broken: r.Damage != ""})
	if v.End == walcheck.DamagedEnd {
		return nil, r, fmt.Errorf("the WAL is corrupt: %+v, %s", v, r.Damage)
	}
	users = map[string]uint64{}
	if err = Replay(db, r); err != nil {
		return nil, r, err
	}
	for _, s := range held {
		if !HasShard(db, s) {
			continue
		}
		scan := OpenScan(db, s)
		err = errors.Join(err, WalkScan(scan, []byte{shard.UserPrefix}, []byte(EndOfKeys), func(key, value []byte) bool {
			id, isUser := shard.KeyID(key)
			record, bad := DecodeValue(value)
			first, _, _ := strings.Cut(record.Name, " ")
			sequence, odd := strconv.ParseUint(first, 10, 64)
			if bad != nil || odd != nil || !isUser {
				err = fmt.Errorf("a user cannot be read: %w", errors.Join(bad, odd))
			}
			users[id] = sequence
			return err == nil
		}))
		CloseScan(scan)
	}
	return users, r, err
}

// Acknowledged writes survive a power loss at any moment. The writer has its own file system, in an image on a loop
// device. It is stopped at random moments and the image is copied, which loses whatever the kernel has not yet written
// back. The test needs root and loop devices.
func TestPowerLoss(t *testing.T) {
	slow.Repetition(t, "it mounts a file system, and copies its image at each power loss")
	if os.Getuid() != 0 {
		t.Skip("mounting a file system requires root")
	}
	if _, err := exec.LookPath("mkfs.ext4"); err != nil {
		t.Skip("mkfs.ext4 is not installed, as in a container")
	}
	dir := t.TempDir()
	image, live, dead := filepath.Join(dir, "image"), filepath.Join(dir, "live"), filepath.Join(dir, "dead")
	if err := errors.Join(os.WriteFile(image, nil, 0o600), os.Truncate(image, imageBytes), os.Mkdir(live, 0o700),
		os.Mkdir(dead, 0o700)); err != nil {
		t.Fatal(err)
	}
	run(t, "mkfs.ext4", "-q", "-F", image)
	if out, err := exec.Command("mount", "-o", "loop", image, live).CombinedOutput(); err != nil {
		t.Skipf("no loop device: %s", out)
	}
	t.Cleanup(func() { run(t, "umount", live) })
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), writerDirVar+"="+filepath.Join(live, "data"))
	if err := os.Mkdir(filepath.Join(live, "data"), 0o700); err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	acknowledged, begun, ended := make(chan uint64, 1), make(chan struct{}), make(chan struct{})
	acknowledged <- 0
	go func() { // keeps the writer's last printed sequence number in acknowledged
		for lines := bufio.NewScanner(out); lines.Scan(); {
			n, _ := strconv.ParseUint(lines.Text(), 10, 64)
			if last := <-acknowledged; last == 0 {
				close(begun)
			}
			acknowledged <- n
		}
		close(ended)
	}()
	rng := rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), 1))
	torn, behind := 0, 0
	select {
	case <-begun: // until the first write, there is nothing to lose
	case <-ended:
		t.Fatal("the writer has exited")
	}
	for n := range *powerLosses {
		time.Sleep(time.Duration(rng.IntN(60)) * time.Millisecond)
		_ = cmd.Process.Signal(syscall.SIGSTOP)
		awaitStop(t, cmd.Process.Pid)
		last := <-acknowledged // a lower bound: some of the writer's output may still be unread
		acknowledged <- last
		// Use a new file for each copy. A mount stays alive after umount in any mount namespace that was created while
		// it existed, and mounting the same file again would then show that old file system.
		copied := filepath.Join(dir, fmt.Sprint("copy-", n))
		run(t, "cp", "--sparse=always", image, copied)
		_ = cmd.Process.Signal(syscall.SIGCONT)
		run(t, "mount", "-o", "loop", copied, dead)
		reader := exec.Command(os.Args[0])
		reader.Env = append(os.Environ(), readerDirVar+"="+filepath.Join(dead, "data"))
		text, err := reader.Output()
		found := readResult{}
		err = errors.Join(err, json.Unmarshal(text, &found))
		if n == 0 {
			keepMounted(t, dead)
		}
		run(t, "umount", "--lazy", dead)
		run(t, "rm", copied)
		if err != nil || found.Error != "" {
			t.Fatalf("image %d, %d batches acknowledged: %v %s", n, last, err, found.Error)
		}
		for sequence := uint64(max(1, int(last)-writerUsers)); sequence <= last; sequence++ {
			if entry := writerEntry(sequence, 0); found.Users[entry.ID] < sequence {
				t.Fatalf("image %d, %d batches acknowledged: user %s is as of batch %d, want at least %d", n, last, entry.ID,
					found.Users[entry.ID], sequence)
			}
		}
		if found.Torn {
			torn++
		}
		behind += int(max(found.Last, last) - last)
	}
	last := <-acknowledged
	t.Logf("%d images, %d batches in total; %d torn ends, %d batches present but not yet acknowledged",
		*powerLosses, last, torn, behind)
	if last == 0 {
		t.Error("nothing was written")
	}
}
