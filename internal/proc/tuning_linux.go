package proc

import "golang.org/x/sys/unix"

func setTimerSlack(ns uintptr) error { return unix.Prctl(unix.PR_SET_TIMERSLACK, ns, 0, 0, 0) }

func adviseHugePages(block []byte) error { return unix.Madvise(block, unix.MADV_HUGEPAGE) }
