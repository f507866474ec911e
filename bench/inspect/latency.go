package inspect

import (
	"fmt"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// maxLatencyMicros is the upper bound of the latency histograms.
const maxLatencyMicros = int64(time.Minute / time.Microsecond)

// recordLatency adds a latency to a histogram in microseconds, clamped to the histogram's range.
func recordLatency(h *hdrhistogram.Histogram, latency time.Duration) {
	_ = h.RecordValue(min(max(1, latency.Microseconds()), maxLatencyMicros))
}

// millis converts microseconds, the unit of the histograms, to milliseconds.
func millis(micros int64) float64 { return float64(micros) / 1000 }

func formatMillis(d time.Duration) string {
	return fmt.Sprintf("%.3f ms", float64(d)/float64(time.Millisecond))
}
