//go:build linux && cgo

package host

// #include <time.h>
// static long long boot_time(void) {
//   struct timespec t;
//   if (clock_gettime(CLOCK_BOOTTIME, &t)) return -1;
//   return t.tv_sec * 1000000000LL + t.tv_nsec;
// }
// #cgo noescape boot_time
// #cgo nocallback boot_time
import "C"

// Clock returns nanoseconds on the boot-time clock, which is monotonic and keeps running while the machine is
// suspended. It is called several times per request, so it uses the C library, which avoids a system call and is seven
// times as fast.
func Clock() int64 {
	now := int64(C.boot_time())
	if now < 0 {
		panic("host: read CLOCK_BOOTTIME: clock_gettime failed")
	}
	return now
}
