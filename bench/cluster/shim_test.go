package cluster

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// driver is a running instance of the test program shim/try.c, with the fault injection library (the shim) loaded.
type driver struct {
	dir, control string
	in           io.Writer
	out          chan string
}

// call makes the program execute a call and returns the result.
func (p driver) call(t *testing.T, format string, a ...any) string {
	t.Helper()
	p.send(format, a...)
	select {
	case line := <-p.out:
		return line
	case <-time.After(testTimeout):
		t.Fatalf("no response to %s", fmt.Sprintf(format, a...))
		return ""
	}
}

func (p driver) send(format string, a ...any) { fmt.Fprintf(p.in, format+"\n", a...) }

func (p driver) rule(t *testing.T, r Rule) {
	t.Helper()
	if err := SetRule(p.control, r); err != nil {
		t.Fatal(err)
	}
}

// state reads the shim's counters.
func (p driver) state(t *testing.T) ShimState {
	t.Helper()
	s, err := ReadShim(p.control)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func startDriver(t *testing.T) driver {
	t.Helper()
	dir := t.TempDir()
	library, err := buildShim(dir)
	if err != nil {
		t.Fatal(err)
	}
	p := driver{dir: filepath.Join(dir, "data"), control: filepath.Join(dir, "data.disk"), out: make(chan string)}
	if err = os.Mkdir(p.dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err = resetControl(p.control); err != nil {
		t.Fatal(err)
	}

	program := filepath.Join(dir, "try")
	out, err := exec.Command("cc", "-O1", "-o", program, filepath.Join("shim", "try.c")).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	cmd := exec.Command(program)
	cmd.Env = append(os.Environ(), "LD_PRELOAD="+library, "SHIM_CONTROL="+p.control, "SHIM_FOLDER="+p.dir)
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err = cmd.Start(); err != nil {
		t.Fatal(err)
	}
	p.in = in
	go func() {
		for lines := bufio.NewScanner(stdout); lines.Scan(); {
			p.out <- lines.Text()
		}
	}()
	t.Cleanup(func() {
		in.Close()
		if err := cmd.Wait(); err != nil {
			t.Error(err)
		}
	})
	return p
}

// A rule makes the calls that it matches fail, by operation and by file, and affects nothing else.
func TestShimFails(t *testing.T) {
	p := startDriver(t)
	names := []string{"000004.wal", "000007.sst", "MANIFEST-000005", "CURRENT", "OPTIONS-000006", "LOCK"}
	kinds := []uint64{FilesLog, FilesTable, FilesManifest, FilesCurrent, filesOptions, filesOther}
	for i, name := range names {
		if got := p.call(t, "open %s", filepath.Join(p.dir, name)); got != fmt.Sprintf("%d -", i) {
			t.Fatalf("open %s: got %q, want file number %d", name, got, i)
		}
		p.call(t, "write %d 4096", i)
	}
	outside := len(names)
	p.call(t, "open %s", p.dir+"-other.wal")
	if s := p.state(t); s.Loads != 1 || s.Hits != 0 {
		t.Fatalf("before any rule: got %d loads and %d hits, want 1 and 0", s.Loads, s.Hits)
	}
	for _, c := range []struct {
		ops     uint64
		call    string
		healthy string
	}{
		{OpsRead, "pread %d 10", "10 -"}, {OpsWrite, "write %d 10", "10 -"}, {OpsWrite, "pwrite %d 10", "10 -"},
		{OpsSync, "fsync %d 0", "0 -"}, {OpsSync, "fdatasync %d 0", "0 -"}, {OpsSync, "range %d 10", "0 -"},
		{OpsAllocate, "fallocate %d 4096", "0 -"},
	} {
		for i := range names {
			p.rule(t, Rule{Ops: c.ops, Files: kinds[i], Action: ActFail, Error: syscall.EIO})
			for k := range outside + 1 {
				want := c.healthy
				if k == i {
					want = "-1 EIO"
				}
				if k == outside && c.ops == OpsRead { // the file outside the data directory is empty
					want = "0 -"
				}
				if got := p.call(t, c.call, k); got != want && !(k == outside && strings.HasSuffix(got, " -")) {
					t.Errorf("a rule for %s: "+c.call+": got %s, want %s", names[i], k, got, want)
				}
			}
			if s := p.state(t); s.Hits != 1 {
				t.Errorf(c.call+": got %d hits, want 1", i, s.Hits)
			}
			p.rule(t, Rule{})
			if got := p.call(t, c.call, i); got != c.healthy {
				t.Errorf("without a rule, "+c.call+": got %s, want %s", i, got, c.healthy)
			}
		}
	}

	p.rule(t, Rule{Ops: opsRename, Files: FilesCurrent, Action: ActFail, Error: syscall.ENOSPC})
	lock, current := filepath.Join(p.dir, "LOCK"), filepath.Join(p.dir, "CURRENT")
	if got := p.call(t, "rename %s %s", lock, current); got != "-1 ENOSPC" {
		t.Errorf("rename: got %q, want ENOSPC", got)
	}

	p.rule(t, Rule{Ops: OpsAllocate, Files: FilesAll, Action: ActFail, Error: syscall.ENOSPC})
	if got := p.call(t, "open %s", filepath.Join(p.dir, "000009.sst")); got != "-1 ENOSPC" {
		t.Errorf("create a file: got %q, want ENOSPC", got)
	}

	p.rule(t, Rule{Ops: OpsRead, Files: FilesAll, Action: ActFail, Error: syscall.EIO})
	p.call(t, "open %s", current)
	if got := p.call(t, "fread %d 16", outside+1); got != "0 EIO" {
		t.Errorf("stream read: got %q, want EIO", got)
	}
	p.rule(t, Rule{})
	if got := p.call(t, "fread %d 16", outside+1); got != "16 -" {
		t.Errorf("stream read after clearing the rule: got %q, want 16 bytes", got)
	}
}

// Rules can affect every nth call or a limited number of calls, and can shorten, delay or hang them.
func TestShimLimitsAndActions(t *testing.T) {
	p := startDriver(t)
	p.call(t, "open %s", filepath.Join(p.dir, "000004.wal"))

	p.rule(t, Rule{Ops: OpsWrite, Files: FilesLog, Action: ActFail, Error: syscall.EIO, Every: 3, Most: 2})
	got := []string{}
	for range 12 {
		got = append(got, p.call(t, "write 0 8"))
	}
	if want := "8 -,8 -,-1 EIO,8 -,8 -,-1 EIO,8 -,8 -,8 -,8 -,8 -,8 -"; strings.Join(got, ",") != want {
		t.Errorf("every third call, at most twice: got %v, want %s", got, want)
	}

	p.rule(t, Rule{Ops: OpsWrite, Files: FilesLog, Action: ActShort, Error: syscall.ENOSPC, Most: 1})
	got = []string{p.call(t, "write 0 100"), p.call(t, "write 0 50"), p.call(t, "write 0 50")}
	if strings.Join(got, ",") != "50 -,-1 ENOSPC,50 -" {
		t.Errorf("short write: got %v, want 50 bytes, ENOSPC, 50 bytes", got)
	}

	p.rule(t, Rule{Ops: OpsSync, Files: FilesLog, Action: ActSlow, Slow: time.Millisecond})
	if got := p.call(t, "fdatasync 0 0"); got != "0 -" || p.state(t).Hits != 1 {
		t.Errorf("slow sync: got %s with %d hits, want success with 1 hit", got, p.state(t).Hits)
	}

	p.rule(t, Rule{Ops: OpsSync, Files: FilesLog, Action: ActHang})
	p.send("fdatasync 0 0")
	for end := time.Now().Add(testTimeout); p.state(t).Hits == 0; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the sync did not reach the shim")
		}
	}
	select {
	case got := <-p.out:
		t.Errorf("a sync that should hang returned %s", got)
	default:
	}
	p.rule(t, Rule{})
	if got := <-p.out; got != "0 -" {
		t.Errorf("sync after the hang ended: got %s, want success", got)
	}
}

// An O_DSYNC write also counts as a sync, and a short one ends at a block boundary.
func TestShimWithSyncedWrites(t *testing.T) {
	p := startDriver(t)
	path := filepath.Join(p.dir, "000004.wal")
	p.call(t, "opendsync %s", path)
	short := Rule{Ops: OpsWrite, Files: FilesLog, Action: ActShort, Error: syscall.EIO, Most: 1}
	p.rule(t, short)
	if got := []string{p.call(t, "pwrite 0 16384"), p.call(t, "pwrite 0 8192"), p.call(t, "pwrite 0 8192")}; strings.Join(got,
		",") != "8192 -,-1 EIO,8192 -" {
		t.Errorf("short write of four blocks: got %v, want two blocks, EIO, two blocks", got)
	}
	p.rule(t, short)
	if got := []string{p.call(t, "pwrite 0 4096"), p.call(t, "pwrite 0 4096")}; strings.Join(got, ",") != "-1 EIO,4096 -" {
		t.Errorf("short write of one block: got %v, want EIO, then one block", got)
	}

	p.rule(t, Rule{Ops: OpsSync, Files: FilesLog, Action: ActFail, Error: syscall.EIO, Most: 1})
	if got := []string{p.call(t, "pwrite 0 4096"), p.call(t, "pwrite 0 4096")}; strings.Join(got, ",") != "-1 EIO,4096 -" {
		t.Errorf("write with a failing sync: got %v, want EIO, then one block", got)
	}
}

// A power loss discards only unsynced data. Data written before a failed sync never counts as synced.
func TestShimTracksSyncedBytes(t *testing.T) {
	p := startDriver(t)
	for i, name := range []string{"000004.wal", "MANIFEST-000005"} {
		p.call(t, "open %s", filepath.Join(p.dir, name))
		p.call(t, "write %d 1000", i)
		p.call(t, "fdatasync %d 0", i)
		p.call(t, "write %d 500", i)
	}

	p.rule(t, Rule{Ops: OpsSync, Files: FilesManifest, Action: ActFail, Error: syscall.EIO})
	if got := []string{p.call(t, "fsync 0 0"), p.call(t, "fsync 1 0")}; strings.Join(got, ",") != "0 -,-1 EIO" {
		t.Errorf("fsync of the WAL and the manifest: got %v, want success and EIO", got)
	}
	p.rule(t, Rule{})
	p.call(t, "fsync 1 0")
	p.call(t, "range 0 0")
	p.call(t, "write 0 300")

	lengths := map[int64]bool{}
	for random := range uint64(40) {
		left := map[string]int64{}
		for _, f := range FilesIn(p.dir) {
			inode, err := InodeOf(filepath.Join(p.dir, f.Name))
			if err != nil {
				t.Fatal(err)
			}
			left[f.Name] = sizeAfterPowerLoss(f.Size, p.state(t).Synced[inode], random*37)
		}
		if left["000004.wal"] < 1500 || left["000004.wal"] > 1800 || left["MANIFEST-000005"] < 1000 ||
			left["MANIFEST-000005"] > 1500 {
			t.Fatalf("after a power loss: got sizes %v, want 1500 to 1800 for the WAL and 1000 to 1500 for the manifest",
				left)
		}
		lengths[left["000004.wal"]] = true
	}
	if len(lengths) < 20 {
		t.Errorf("40 power losses: got %d distinct sizes, want at least 20", len(lengths))
	}

	if n := loseUnsynced(p.dir, p.control, 7); n.Err != nil || !strings.Contains(n.Text, "MANIFEST-000005 from 1500 to 1") {
		t.Errorf("got %+v, want the manifest truncated from 1500 bytes", n)
	}
	if n := loseUnsynced(p.dir, p.control, 8); n.Err != nil || !strings.Contains(n.Text, "truncated: []") {
		t.Errorf("a second power loss discarded data that survived the first: %+v", n)
	}

	if err := os.Remove(filepath.Join(p.dir, "000004.wal")); err != nil {
		t.Fatal(err)
	}
	p.call(t, "close 0 0") // frees the removed file's inode, which the next new file may reuse
	p.call(t, "open %s", filepath.Join(p.dir, "000008.wal"))
	inode, err := InodeOf(filepath.Join(p.dir, "000008.wal"))
	if s := p.state(t).Synced[inode]; err != nil || s.Bytes != 0 || !s.Known {
		t.Errorf("new file: got %+v, %v; want it tracked with 0 synced bytes", s, err)
	}
}

// Without a compiler the error says what is needed.
func TestShimNeedsACompiler(t *testing.T) {
	t.Setenv("CC", "/nowhere/cc")
	if _, err := buildShim(t.TempDir()); err == nil || !strings.Contains(err.Error(), "a C compiler (cc or $CC) is required") {
		t.Errorf("got error %v, want it to ask for a C compiler", err)
	}
}

// A simulated disk reports its free space, and fails only what would need more.
func TestShimSimulatesASmallDisk(t *testing.T) {
	t.Setenv(DiskSizeVariable, "1")
	p := startDriver(t)
	expect := func(call, want string) {
		t.Helper()
		if got := p.call(t, "%s", call); got != want {
			t.Fatalf("%s: got %q, want %q", call, got, want)
		}
	}
	take := func(bytes uint64) {
		t.Helper()
		if err := TakeSpace(p.control, bytes); err != nil {
			t.Fatal(err)
		}
	}

	expect("free "+p.dir, "1048576 -")
	expect("open "+filepath.Join(p.dir, "000004.wal"), "0 -")
	expect("write 0 65536", "65536 -")
	expect("free "+p.dir, "983040 -")
	expect("fallocate 0 2000000", "-1 ENOSPC")

	take(983040)
	expect("free "+p.dir, "0 -")
	expect("write 0 1", "-1 ENOSPC")
	expect("pwrite 0 65536", "65536 -")
	expect("open "+filepath.Join(p.dir, "LOG"), "1 -")
	expect("write 1 1", "1 -")

	take(0)
	expect("write 0 1", "1 -")
}
