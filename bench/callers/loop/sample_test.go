package loop

import (
	"math"
	"testing"
	"time"
)

func TestSummarize(t *testing.T) {
	tallies := []tally{{latencies: map[int]int{}, max: time.Second}, {latencies: map[int]int{}, failed: 2, failure: "no"}}
	for ms := 1; ms <= 200; ms++ {
		tallies[ms%2].latencies[bucketOf(time.Duration(ms)*time.Millisecond)]++
	}

	before := usage{at: time.Now()}
	got := summarize(tallies, before, usage{before.at.Add(2 * time.Second), 10 * time.Millisecond, time.Millisecond, 512})
	want := Sample{Requests: 200, Failed: 2, Failure: "no", Rate: 100, P50: got.P50, P99: got.P99, Max: 1000,
		ServerCPU: 50, ClientCPU: 5, ClientMemory: 0.5}
	if got != want || math.Abs(got.P50/100-1) > 0.025 || math.Abs(got.P99/198-1) > 0.025 {
		t.Errorf("got %+v, want %+v with percentiles of about 100 and 198", got, want)
	}
	if got := summarize(nil, before, before); got != (Sample{}) {
		t.Errorf("without requests: got %+v", got)
	}
}

func TestUsageOfThisProcess(t *testing.T) {
	if u, err := readUsage(nil); err != nil || u.clientCPU <= 0 || u.serverCPU != 0 || u.peakKiB <= 0 {
		t.Errorf("got %+v, %v", u, err)
	}
}
