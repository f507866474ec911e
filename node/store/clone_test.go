package store

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"tandem/shard"
	"tandem/shard/replica"
)

// refuseLinks makes hard links fail for the calling goroutine. Its thread ends with it.
func refuseLinks(t *testing.T) {
	runtime.LockOSThread()
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_LINKAT, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EOPNOTSUPP)},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}

	mustDo(t, unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
	_, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER,
		uintptr(unsafe.Pointer(&program)))
	if err := os.Link("", ""); !errors.Is(err, unix.EOPNOTSUPP) {
		t.Fatalf("links are not refused: %v; the filter got %v", err, errno)
	}
}

func TestWithoutHardLinks(t *testing.T) {
	db, err := openForTest(Options{Data: t.TempDir(), Shards: 6, CacheMB: 1})
	mustDo(t, err)
	db, err = AddFamilies(db, []int{2})
	mustDo(t, err)
	defer Close(db)
	mustDo(t, WriteBatch(db, JoinParts(nil, []Part{someUsers(db, 1, 100, true)})))
	mustDo(t, FlushShard(db, 2))
	refuseLinks(t)

	check := func(copied DB, err error) {
		t.Helper()
		mustDo(t, err)
		defer Close(copied)
		if read, _, err := ReadLeftover(copied, 2, false); err != nil || read.Found != 100 {
			t.Errorf("got %d users and the error %v, want 100", read.Found, err)
		}
	}

	progress := make(chan struct{}, 100)
	check(OpenFlushed(db, 2, false, progress))
	if len(progress) == 0 {
		t.Error("copying reported no progress")
	}
	check(OpenSalvaged(db.dir, t.TempDir()))

	path, err := SetCopyAside(db, 2, replica.Proof, shard.Position{})
	mustDo(t, err)
	aside, err := OpenAsideCopy(path, path)
	check(aside.DB, err)

	mustDo(t, os.Truncate(filepath.Join(db.dir, filesOfShard(db, false)[0]), 1000))
	if _, err := OpenFlushed(db, 2, false, nil); err == nil {
		t.Error("a truncated file was read back")
	}
}

func TestCopyOutlivesACompaction(t *testing.T) {
	refuseLinks(t)
	from, to := t.TempDir(), t.TempDir()
	const name, size = "000007.sst", copyStep + 1
	mustDo(t, os.WriteFile(filepath.Join(from, name), make([]byte, size), 0o600))

	refused := unlinkable{}
	defer closeAll(refused)
	mustDo(t, errors.Join(linkFiles(from, to, []string{name}, refused), os.RemoveAll(from), copyFiles(refused, to, nil)))

	if copied, err := os.ReadFile(filepath.Join(to, name)); len(copied) != size {
		t.Errorf("got %d bytes and the error %v, want %d", len(copied), err, size)
	}
}
