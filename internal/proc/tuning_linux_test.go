package proc

import (
	"os"
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

func TestABlockStaysUntouchedEvenIfItsPagesWereInUse(t *testing.T) {
	const size = 64 << 20
	runtime.KeepAlive(untouchedBlock(size))
	runtime.GC() // the next block gets these pages
	block := untouchedBlock(size)

	// The process's peak would also count the race detector's shadow memory, so ask about the block's own pages.
	pageSize := os.Getpagesize()
	aligned := block[-int(uintptr(unsafe.Pointer(&block[0])))&(pageSize-1):]
	pages := make([]byte, len(aligned)/pageSize)
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&aligned[0])), uintptr(len(pages)*pageSize),
		uintptr(unsafe.Pointer(&pages[0])))
	if errno != 0 {
		t.Fatal(errno)
	}

	resident := 0
	for _, page := range pages {
		resident += int(page & 1)
	}
	if len(block) != size || resident > len(pages)/4 {
		t.Errorf("a block of %d bytes has %d of %d pages resident", len(block), resident, len(pages))
	}
}
