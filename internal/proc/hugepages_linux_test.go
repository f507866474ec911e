package proc

import (
	"fmt"
	"os"
	"regexp"
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

func TestOnlyABusyProcessAsksForHugePages(t *testing.T) {
	const size = 4 << 20
	block, err := unix.Mmap(-1, 0, size, unix.PROT_READ, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Munmap(block)
	start := uintptr(unsafe.Pointer(&block[0]))
	if adviseHugePages(start, size, false) != nil {
		t.Skip("the kernel has no transparent huge pages")
	}

	advice := regexp.MustCompile(fmt.Sprintf(`(?ms)^0*%x-.*?^VmFlags:[^\n]* (hg|nh) `, start))
	for _, want := range []string{"hg", "nh"} {
		before := adviseIfBusy(start, size, 0)
		if want == "hg" {
			runtime.KeepAlive(untouchedBlock(hugeHeapBusyBytes))
		}
		adviseIfBusy(start, size, before)

		mappings, _ := os.ReadFile("/proc/self/smaps")
		if got := advice.FindSubmatch(mappings); got == nil || string(got[1]) != want {
			t.Errorf("the mapping lacks the flag %s", want)
		}
	}
}
