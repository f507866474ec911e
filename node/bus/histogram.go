package bus

import (
	"math"
	"sort"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"google.golang.org/protobuf/proto"
)

// The buckets range from 2^-20 (about a microsecond, if values are seconds) to 2^12. There are eight per power of two,
// as in a Prometheus native histogram of schema 3.
const (
	schema     = 3
	perPower   = 1 << schema
	minPower   = -20
	maxPower   = 12
	numBuckets = (maxPower - minPower) * perPower
)

// fractions are the upper bounds of the buckets within a power of two: 2^(i/8-1). The table never changes.
var fractions = [perPower]float64{0.5, 0.5452538663326288, 0.5946035575013605, 0.6484197773255048, 0.7071067811865475,
	0.7711054127039704, 0.8408964152537144, 0.9170040432046711}

// Histogram counts values by bucket. It is not safe for concurrent use: one loop owns it and hands out copies.
type Histogram struct {
	Counts [numBuckets]uint64
	Count  uint64
	Sum    float64
}

// Observe adds a value. Values out of range, including 0, count in the first or last bucket.
func Observe(h *Histogram, value float64) {
	fraction, power := math.Frexp(max(value, math.SmallestNonzeroFloat64))
	// value is fraction × 2^power, with a fraction from 0.5 to 1, so it lies in the power of two that begins at power-1.
	bucket := sort.SearchFloat64s(fractions[:], fraction) + (power-1-minPower)*perPower

	h.Counts[min(max(bucket, 0), numBuckets-1)]++
	h.Count++
	h.Sum += value
}

// HistogramMetric adapts a Histogram to prometheus.Metric.
type HistogramMetric struct {
	Description *prometheus.Desc
	Values      *Histogram
	Created     time.Time
}

// Desc returns the metric's description.
func (metric HistogramMetric) Desc() *prometheus.Desc { return metric.Description }

// Write emits both native and classic buckets. Prometheus uses the native ones if it supports them.
func (metric HistogramMetric) Write(out *dto.Metric) error {
	h := metric.Values
	native := map[int]int64{}
	var classic []*dto.Bucket

	cumulative := uint64(0)
	for i, n := range h.Counts {
		cumulative += n
		if n > 0 {
			native[i+minPower*perPower] = int64(n)
		}
		if i%perPower == 0 { // a classic bucket ends at each power of two
			classic = append(classic, &dto.Bucket{CumulativeCount: proto.Uint64(cumulative),
				UpperBound: proto.Float64(math.Ldexp(1, i/perPower+minPower))})
		}
	}

	m, err := prometheus.NewConstNativeHistogram(metric.Description, h.Count, h.Sum, native, nil, 0, schema, 0,
		metric.Created)
	if err != nil {
		return err
	}
	if err := m.Write(out); err != nil {
		return err
	}
	out.Histogram.Bucket = classic

	return nil
}
