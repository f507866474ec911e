package proc

import "golang.org/x/sys/unix"

func setTimerSlack(ns uintptr) error { return unix.Prctl(unix.PR_SET_TIMERSLACK, ns, 0, 0, 0) }

// adviseHugePages takes an address, because unix.Madvise would need a slice, which keeps its memory from being reused.
func adviseHugePages(start, size uintptr, wanted bool) error {
	advice := uintptr(unix.MADV_NOHUGEPAGE)
	if wanted {
		advice = unix.MADV_HUGEPAGE
	}
	if _, _, errno := unix.Syscall(unix.SYS_MADVISE, start, size, advice); errno != 0 {
		return errno
	}

	return nil
}
