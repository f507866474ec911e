package histogram

import (
	"math"
	"sort"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"google.golang.org/protobuf/proto"
)

// The buckets of a histogram: eight for each power of two, as those of a native histogram of Prometheus with this
// schema, from 2^-20 (a microsecond, of seconds) to 2^12.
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

// Histogram is plain numbers, which belong to one loop; whoever asks that gets a copy.
type Histogram struct {
	Counts [numBuckets]uint64
	Count  uint64
	Sum    float64
}

// Observe counts a value in a histogram. What is less than all buckets hold, as 0 is, belongs to the first.
func Observe(h *Histogram, value float64) {
	fraction, power := math.Frexp(max(value, math.SmallestNonzeroFloat64))
	at := sort.SearchFloat64s(fractions[:], fraction) + (power-1-minPower)*perPower
	h.Counts[min(max(at, 0), numBuckets-1)]++
	h.Count++
	h.Sum += value
}

// Metric is a histogram as it is scraped: with classic buckets, and natively where that is asked for.
type Metric struct {
	Description *prometheus.Desc
	Values      *Histogram
	Created     time.Time
}

// Desc returns the metric's description.
func (e Metric) Desc() *prometheus.Desc { return e.Description }

// Write writes the metric as the library wants it: Prometheus takes the native buckets if it knows them, else the
// classic ones.
func (e Metric) Write(out *dto.Metric) error {
	h := e.Values
	native := map[int]int64{}
	var classic []*dto.Bucket

	sum := uint64(0)
	for i, n := range h.Counts {
		sum += n
		if n > 0 {
			native[i+minPower*perPower] = int64(n)
		}
		if i%perPower == 0 { // a classic bucket ends at each power of two
			classic = append(classic, &dto.Bucket{CumulativeCount: proto.Uint64(sum),
				UpperBound: proto.Float64(math.Ldexp(1, i/perPower+minPower))})
		}
	}
	m, err := prometheus.NewConstNativeHistogram(e.Description, h.Count, h.Sum, native, nil, 0, schema, 0, e.Created)
	if err == nil {
		err = m.Write(out)
	}
	if err == nil {
		out.Histogram.Bucket = classic
	}
	return err
}
