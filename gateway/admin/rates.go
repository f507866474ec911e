package admin

import (
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"tandem/gateway/metrics"
	"tandem/wire/api"
)

// rateWindow is the period over which rates and latencies are measured.
const rateWindow = 5 * time.Second

// hiddenOperations has the operations that the overview omits, because they do not access users.
var hiddenOperations = map[string]bool{
	"none": true, "options": true, "health": true, "live": true, "status": true, "console": true, "docs": true,
}

// sample is a snapshot of the gateway's request metrics. Its maps are keyed by operation.
type sample struct {
	at       time.Time
	requests map[string]uint64
	failed   map[string]float64       // requests with a 5xx status
	buckets  map[string]map[int]int64 // the counts of the native latency histogram, by bucket index
	schema   map[string]int32         // the resolution of that histogram
}

// addSample appends a sample of the current metrics, and drops the samples that are older than rateWindow.
func addSample(samples []sample, m metrics.Metrics, now time.Time) []sample {
	current := sample{
		at:       now,
		requests: map[string]uint64{},
		failed:   map[string]float64{},
		buckets:  map[string]map[int]int64{},
		schema:   map[string]int32{},
	}

	for _, series := range collect(m.Durations) {
		operation := labelValue(series, "operation")
		current.requests[operation] = series.Histogram.GetSampleCount()
		current.buckets[operation] = nativeBuckets(series.Histogram)
		current.schema[operation] = series.Histogram.GetSchema()
	}
	for _, series := range collect(m.Requests) {
		if strings.HasPrefix(labelValue(series, "status"), "5") {
			current.failed[labelValue(series, "operation")] += series.Counter.GetValue()
		}
	}

	return slices.DeleteFunc(append(samples, current), func(s sample) bool { return now.Sub(s.at) > rateWindow })
}

// operationRates returns the request rate, failure rate and latency of each operation between two samples.
func operationRates(before, after sample) []api.OperationRate {
	seconds := after.at.Sub(before.at).Seconds()

	rates := []api.OperationRate{}
	for _, name := range slices.Sorted(maps.Keys(after.requests)) {
		if hiddenOperations[name] {
			continue
		}

		r := api.OperationRate{Operation: name, Requests: after.requests[name]}
		if seconds > 0 {
			r.PerSecond = float64(after.requests[name]-before.requests[name]) / seconds
			r.Failed = (after.failed[name] - before.failed[name]) / seconds
		}
		if schema := after.schema[name]; schema == before.schema[name] { // otherwise the buckets are not comparable
			r.P50 = quantile(before.buckets[name], after.buckets[name], schema, 0.5)
			r.P95 = quantile(before.buckets[name], after.buckets[name], schema, 0.95)
			r.P99 = quantile(before.buckets[name], after.buckets[name], schema, 0.99)
		}
		rates = append(rates, r)
	}
	return rates
}

// collect returns the current value of each series of a collector.
func collect(collector prometheus.Collector) []*dto.Metric {
	out := make(chan prometheus.Metric)
	go func() {
		collector.Collect(out)
		close(out)
	}()

	var all []*dto.Metric
	for m := range out {
		series := &dto.Metric{}
		if err := m.Write(series); err == nil {
			all = append(all, series)
		}
	}
	return all
}

func labelValue(series *dto.Metric, name string) string {
	for _, label := range series.Label {
		if label.GetName() == name {
			return label.GetValue()
		}
	}
	return ""
}

// nativeBuckets decodes the spans and deltas of a native histogram into counts by bucket index.
func nativeBuckets(h *dto.Histogram) map[int]int64 {
	buckets := map[int]int64{}
	deltas := h.PositiveDelta
	var index int
	var count int64

	for _, span := range h.PositiveSpan {
		index += int(span.GetOffset())
		for range span.GetLength() {
			count += deltas[0]
			deltas = deltas[1:]
			buckets[index] = count
			index++
		}
	}
	return buckets
}

// quantile returns the upper bound of the bucket that contains quantile q of the values observed between two snapshots
// of a native histogram. It returns 0 if there were none.
func quantile(before, after map[int]int64, schema int32, q float64) float64 {
	var indexes []int
	var total int64
	for index, count := range after {
		if count > before[index] {
			indexes = append(indexes, index)
			total += count - before[index]
		}
	}
	slices.Sort(indexes)

	var seen int64
	for _, index := range indexes {
		seen += after[index] - before[index]
		if float64(seen) >= q*float64(total) {
			return math.Exp2(float64(index) / math.Exp2(float64(schema)))
		}
	}
	return 0
}
