package store

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// This file models what a power loss does to file names. A script (a Go function in scripts) runs in a child process
// under ptrace(2), so the model sees the real system calls and the store needs no hooks. After each call, every change
// of a directory that was not followed by an fsync of that directory may be lost, in any combination. POSIX promises no
// more than that, although ext4 does keep some of the order. File contents are assumed to survive: TestPowerLoss covers
// their loss.

// The environment of a traced child: the name of its script, and the directory to run it in.
const (
	scriptName = "TANDEM_TEST_SCRIPT"
	scriptRoot = "TANDEM_TEST_SCRIPT_ROOT"
)

// The tracer follows the main thread only, so the child's script must stay on it.
func init() {
	if os.Getenv(scriptName) != "" {
		runtime.LockOSThread()
	}
}

// entry identifies a directory entry by the inode of its directory and its name.
type entry struct {
	dir  uint64
	name string
}

// tree maps directory entries to inodes. In a change, inode 0 means that the entry is removed.
type tree map[entry]uint64

// change is what one system call did to names. It survives a power loss completely or not at all.
type change struct {
	entries  tree
	unsynced map[uint64]bool // the directories that must still be synced to make it durable
}

// history is what the tracer knows of a directory tree.
type history struct {
	pins    string // directory with a hard link to every file seen, so that a deleted file can be brought back
	top     uint64
	dirs    map[uint64]bool
	open    []*os.File // every directory seen, so that its inode is not reused
	first   tree
	now     tree
	changes []change
}

// maxUnsynced limits the changes that can be unsynced at one time, because n of them have 2^n outcomes.
const maxUnsynced = 8

func inodeOf(info fs.FileInfo) uint64 {
	return info.Sys().(*syscall.Stat_t).Ino
}

// listTree adds the entries below a directory to found, and keeps their inodes from being freed (see history).
func listTree(t *testing.T, h *history, path string, dir uint64, modelled func(string) bool, found tree) {
	t.Helper()
	list, err := os.ReadDir(path)
	if err != nil {
		t.Fatal(err)
	}

	for _, one := range list {
		if !modelled(one.Name()) {
			continue
		}
		info, err := one.Info()
		if err != nil {
			t.Fatal(err)
		}
		inode, child := inodeOf(info), filepath.Join(path, one.Name())
		found[entry{dir, one.Name()}] = inode

		if !one.IsDir() {
			if err = os.Link(child, filepath.Join(h.pins, fmt.Sprint(inode))); err != nil && !errors.Is(err, fs.ErrExist) {
				t.Fatal(err)
			}
			continue
		}
		if !h.dirs[inode] {
			opened, err := os.Open(child)
			if err != nil {
				t.Fatal(err)
			}
			h.dirs[inode] = true
			h.open = append(h.open, opened)
		}
		listTree(t, h, child, inode, modelled, found)
	}
}

// recordChange records the difference between the last tree and the current one, and reports whether there is any.
func recordChange(h *history, now tree) bool {
	c := change{tree{}, map[uint64]bool{}}
	for _, side := range []tree{h.now, now} {
		for e := range side {
			if h.now[e] != now[e] {
				c.entries[e] = now[e]
				c.unsynced[e.dir] = true
			}
		}
	}

	h.now = now
	if len(c.entries) > 0 {
		h.changes = append(h.changes, c)
	}
	return len(c.entries) > 0
}

// outcomes returns every tree that a power loss can leave now.
func outcomes(t *testing.T, h *history) []tree {
	t.Helper()
	trees := []tree{maps.Clone(h.first)}
	for _, c := range h.changes {
		kept := trees
		if len(c.unsynced) > 0 {
			for _, lost := range kept {
				trees = append(trees, maps.Clone(lost))
			}
		}
		for _, one := range kept {
			maps.Copy(one, c.entries)
		}
		if len(trees) > 1<<maxUnsynced {
			t.Fatalf("more than %d changes of directories are unsynced", maxUnsynced)
		}
	}
	return trees
}

// buildTree creates the entries of a directory of a tree at a path, and returns their paths.
func buildTree(t *testing.T, h *history, names tree, dir uint64, path string) (built []string) {
	t.Helper()
	if err := os.Mkdir(path, 0o700); err != nil {
		t.Fatal(err)
	}

	for e, inode := range names {
		if e.dir != dir || inode == 0 {
			continue
		}
		child := filepath.Join(path, e.name)
		built = append(built, child)
		if h.dirs[inode] {
			built = append(built, buildTree(t, h, names, inode, child)...)
		} else if err := os.Link(filepath.Join(h.pins, fmt.Sprint(inode)), child); err != nil {
			t.Fatal(err)
		}
	}
	return built
}

// syscallInfo is the beginning of struct ptrace_syscall_info, as it is filled at the entry of a call.
type syscallInfo struct {
	op     uint8
	_      [23]byte
	number uint64
	args   [6]uint64
}

// nextCall lets a traced thread run until it has completed a system call. It returns false when the process has ended.
func nextCall(t *testing.T, pid int) (call syscallInfo, running bool) {
	t.Helper()
	for signal := 0; ; {
		// A process that is exiting can no longer be resumed; the wait reports its end.
		if err := unix.PtraceSyscall(pid, signal); err != nil && !errors.Is(err, unix.ESRCH) {
			t.Fatal(err)
		}
		var status unix.WaitStatus
		if _, err := unix.Wait4(pid, &status, 0, nil); err != nil {
			t.Fatal(err)
		}
		if !status.Stopped() {
			if !status.Exited() || status.ExitStatus() != 0 {
				t.Fatalf("the script failed with status %#x", status)
			}
			return call, false
		}

		if status.StopSignal() != unix.SIGTRAP|0x80 {
			signal = int(status.StopSignal())
			continue
		}
		signal = 0

		var info syscallInfo
		_, _, errno := unix.Syscall6(unix.SYS_PTRACE, unix.PTRACE_GET_SYSCALL_INFO, uintptr(pid), unsafe.Sizeof(info),
			uintptr(unsafe.Pointer(&info)), 0, 0)
		if errno != 0 {
			t.Skipf("this kernel does not describe system calls to a tracer: %v", errno)
		}
		if info.op != unix.PTRACE_SYSCALL_INFO_ENTRY {
			return call, true
		}
		call = info
	}
}

// startTraced starts a script in a child process, stopped. The caller must be locked to its thread.
func startTraced(t *testing.T, script, root string, out *os.File) int {
	t.Helper()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), scriptName+"="+script, scriptRoot+"="+root)
	cmd.Stdout = out
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &unix.SysProcAttr{Ptrace: true}
	err := cmd.Start()
	if errors.Is(err, fs.ErrPermission) {
		t.Skipf("ptrace is not permitted: %v", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it has ended unless the test failed
		_ = cmd.Wait()
	})

	pid := cmd.Process.Pid
	if _, err = unix.Wait4(pid, nil, 0, nil); err != nil {
		t.Fatal(err)
	}
	if err = unix.PtraceSetOptions(pid, unix.PTRACE_O_TRACESYSGOOD|unix.PTRACE_O_EXITKILL); err != nil {
		t.Fatal(err)
	}
	return pid
}

// losePower runs a script in root. After each system call that can matter, it calls check with every state that a power
// loss can leave. check gets the last line that the script printed, and a copy of root that has only the names for
// which modelled returns true. check may rename and remove files in the copy, but must not write to them, because they
// are hard links.
func losePower(t *testing.T, script, root string, modelled func(name string) bool,
	check func(dir, printed string) error) {
	t.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	top, err := os.Stat(root)
	if err != nil {
		t.Fatal(err)
	}
	h := &history{pins: t.TempDir(), top: inodeOf(top), dirs: map[uint64]bool{}, first: tree{}}
	listTree(t, h, root, h.top, modelled, h.first)
	h.now = h.first
	t.Cleanup(func() {
		for _, dir := range h.open {
			dir.Close()
		}
	})

	scratch := t.TempDir()
	out, err := os.Create(filepath.Join(scratch, "out"))
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()

	pid := startTraced(t, script, root, out)
	states := 0
	for call, running := nextCall(t, pid); running; call, running = nextCall(t, pid) {
		now := tree{}
		listTree(t, h, root, h.top, modelled, now)
		changed := recordChange(h, now)

		if call.number == unix.SYS_FSYNC || call.number == unix.SYS_FDATASYNC {
			synced, err := os.Stat(fmt.Sprintf("/proc/%d/fd/%d", pid, call.args[0]))
			if err != nil {
				t.Fatal(err)
			}
			for _, c := range h.changes {
				delete(c.unsynced, inodeOf(synced))
			}
		}

		printed := call.number == unix.SYS_WRITE && call.args[0] == 1
		// Check after each write of a WAL header, batch or footer. Larger writes only fill a new file with zeros.
		wrote := call.number == unix.SYS_PWRITE64 && call.args[2] < 1<<20
		if changed || printed || wrote {
			states += checkOutcomes(t, h, filepath.Join(scratch, "state"), lastLine(t, out.Name()), check)
		}
	}

	if last := lastLine(t, out.Name()); last != "done" {
		t.Fatalf("the script ended after %q", last)
	}
	t.Logf("%d changes of directories, %d states checked", len(h.changes), states)
}

// checkOutcomes builds each outcome of a power loss in dir and checks it. It returns how many there are.
func checkOutcomes(t *testing.T, h *history, dir, printed string, check func(dir, printed string) error) int {
	t.Helper()
	all := outcomes(t, h)
	for _, names := range all {
		built := buildTree(t, h, names, h.top, dir)
		if err := check(dir, printed); err != nil {
			slices.Sort(built)
			t.Fatalf("power loss after %q: %v; the remaining files are%s", printed, err,
				strings.ReplaceAll(" "+strings.Join(built, " "), dir+"/", ""))
		}
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
	}
	return len(all)
}

func lastLine(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return lines[len(lines)-1]
}
