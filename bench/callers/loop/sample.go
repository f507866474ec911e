package loop

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// Sample is the result of one operation. Rates, latencies and CPU times refer to successful requests.
type Sample struct {
	// A comparison of several systems sets these.
	System  string `json:"system,omitzero"`
	Callers int    `json:"callers,omitzero"`
	Round   int    `json:"round,omitzero"`

	Operation string `json:"operation"`
	Requests  int    `json:"requests"`
	Failed    int    `json:"failed"`            // the number of errors and wrong values
	Failure   string `json:"failure,omitempty"` // the description of one such failure

	Rate         float64 `json:"perSecond"`
	P50          float64 `json:"p50Ms"`
	P99          float64 `json:"p99Ms"`
	Max          float64 `json:"maxMs"`
	ServerCPU    float64 `json:"serverCpuMicros"`
	ClientCPU    float64 `json:"clientCpuMicros"`
	ClientMemory float64 `json:"clientPeakMiB,omitzero"` // the peak resident memory of this process so far

	// What the servers take at the end of the operation.
	Disk   float64 `json:"diskMiB,omitzero"`
	Memory float64 `json:"memoryMiB,omitzero"`
}

// tally is the result of one caller in a phase. It counts as the client's memory, so its histogram is sparse: an
// HdrHistogram would take 20 KB for each of up to 4,000 callers.
type tally struct {
	latencies map[int]int // requests by bucketOf
	max       time.Duration
	failed    int
	failure   string
}

// bucketsPerDoubling makes a percentile accurate to about 2 %.
const bucketsPerDoubling = 16

func bucketOf(d time.Duration) int {
	return int(math.Round(bucketsPerDoubling * math.Log2(float64(max(d, 1)))))
}

// percentile returns, in ms, the smallest latency that at least p percent of the requests do not exceed.
func percentile(latencies map[int]int, requests, p int) float64 {
	seen := 0
	for _, bucket := range slices.Sorted(maps.Keys(latencies)) {
		seen += latencies[bucket]
		if 100*seen >= p*requests {
			return math.Exp2(float64(bucket)/bucketsPerDoubling) / float64(time.Millisecond)
		}
	}
	return 0
}

// summarize combines the tallies of a phase.
func summarize(tallies []tally, before, after usage) Sample {
	s := Sample{ClientMemory: float64(after.peakKiB) / 1024}
	latencies := map[int]int{}
	for _, t := range tallies {
		for bucket, n := range t.latencies {
			latencies[bucket] += n
			s.Requests += n
		}
		s.Max = max(s.Max, float64(t.max)/float64(time.Millisecond))
		s.Failed += t.failed
		s.Failure = cmp.Or(s.Failure, t.failure)
	}
	if s.Requests == 0 {
		return s
	}

	requests := float64(s.Requests)
	s.P50, s.P99 = percentile(latencies, s.Requests, 50), percentile(latencies, s.Requests, 99)
	s.Rate = requests / after.at.Sub(before.at).Seconds()
	s.ServerCPU = float64((after.serverCPU - before.serverCPU).Microseconds()) / requests
	s.ClientCPU = float64((after.clientCPU - before.clientCPU).Microseconds()) / requests
	return s
}

// usage is what the servers and this process have used up to some time.
type usage struct {
	at                   time.Time
	serverCPU, clientCPU time.Duration
	peakKiB              int
}

func readUsage(servers []int) (usage, error) {
	u := usage{at: time.Now()}
	for i, pid := range append([]int{os.Getpid()}, servers...) {
		// This is the clock that clock_getcpuclockid(3) returns. The times in /proc have a resolution of only 10 ms.
		var t unix.Timespec
		if err := unix.ClockGettime(int32(^pid<<3|2), &t); err != nil {
			return u, fmt.Errorf("read the CPU time of process %d: %w", pid, err)
		}

		if i == 0 {
			u.clientCPU = time.Duration(t.Nano())
		} else {
			u.serverCPU += time.Duration(t.Nano())
		}
	}

	// The peak that getrusage(2) reports would include the memory of the parent process.
	peak, err := readKiB("/proc/self/status", "VmHWM:")
	u.peakKiB = peak
	if err != nil {
		return u, fmt.Errorf("read the peak memory: %w", err)
	}
	return u, nil
}

// Settle waits for up to 25 s until the servers use under a fifth of a core, so that the compactions or the replay of
// earlier work do not count towards a measurement.
func Settle(ctx context.Context, servers []int) {
	const period = 250 * time.Millisecond
	unix.Sync()
	for range 100 {
		before, _ := readUsage(servers) // if a server has exited, the measurement fails
		time.Sleep(period)
		after, _ := readUsage(servers)
		if after.serverCPU-before.serverCPU < period/5 || ctx.Err() != nil {
			return
		}
	}
}
