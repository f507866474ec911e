package status

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"tandem/gateway/api"
)

// ratesOver is the time over which rates are measured.
const ratesOver = 5 * time.Second

// counted is what had been counted at some time, by operation.
type counted struct {
	at      time.Time
	count   map[string]uint64
	failed  map[string]float64
	buckets map[string]map[int]int64 // native ones of the durations, by their numbers
	schema  map[string]int32
}

// rateHistory is what was counted in the last seconds, the oldest first.
type rateHistory []counted

// unwatched are the operations that are no users' requests. The table never changes.
var unwatched = map[string]bool{"none": true, "options": true, "health": true, "live": true, "status": true,
	"console": true, "docs": true}

// collect reads what a collector has counted.
func collect(from prometheus.Collector) []*dto.Metric {
	out, all := make(chan prometheus.Metric), []*dto.Metric{}
	go func() { from.Collect(out); close(out) }()
	for m := range out {
		one := &dto.Metric{}
		if m.Write(one) == nil {
			all = append(all, one)
		}
	}
	return all
}

// labelOf returns the value of a metric's label.
func labelOf(m *dto.Metric, name string) string {
	for _, l := range m.Label {
		if l.GetName() == name {
			return l.GetValue()
		}
	}
	return ""
}

// nativeBuckets returns the counts in a native histogram's buckets, by their numbers.
func nativeBuckets(h *dto.Histogram) map[int]int64 {
	buckets, count := map[int]int64{}, int64(0)
	number, at := 0, 0
	for _, span := range h.PositiveSpan {
		number += int(span.GetOffset())
		for range span.GetLength() {
			count += h.PositiveDelta[at]
			buckets[number] = count
			number, at = number+1, at+1
		}
	}
	return buckets
}

// quantile returns the upper bound of the bucket in which a share of the values lies that came between two counts.
func quantile(before, after map[int]int64, schema int32, share float64) float64 {
	numbers, total := []int{}, int64(0)
	for number, n := range after {
		if n > before[number] {
			numbers, total = append(numbers, number), total+n-before[number]
		}
	}
	slices.Sort(numbers)
	wanted, seen := share*float64(total), int64(0)
	for _, number := range numbers {
		if seen += after[number] - before[number]; float64(seen) >= wanted {
			return math.Exp2(float64(number) / math.Exp2(float64(schema)))
		}
	}
	return 0
}

// measureRates says how often each operation was asked in the last seconds, and how long that took.
func measureRates(s survey) survey {
	now := counted{s.o.At, map[string]uint64{}, map[string]float64{}, map[string]map[int]int64{}, map[string]int32{}}
	for _, m := range collect(s.monitor.metrics.Durations) {
		operation := labelOf(m, "operation")
		now.count[operation], now.schema[operation] = m.Histogram.GetSampleCount(), m.Histogram.GetSchema()
		now.buckets[operation] = nativeBuckets(m.Histogram)
	}
	for _, m := range collect(s.monitor.metrics.Requests) {
		if strings.HasPrefix(labelOf(m, "status"), "5") {
			now.failed[labelOf(m, "operation")] += m.Counter.GetValue()
		}
	}
	s.rates = slices.DeleteFunc(append(s.rates, now), func(c counted) bool { return now.at.Sub(c.at) > ratesOver })
	before, operations := s.rates[0], []string{}
	for operation := range now.count {
		if !unwatched[operation] {
			operations = append(operations, operation)
		}
	}
	slices.Sort(operations)
	s.o.Operations = []api.OperationRate{}
	for _, name := range operations {
		r, took := api.OperationRate{Operation: name}, now.at.Sub(before.at).Seconds()
		if took > 0 {
			r.PerSecond = float64(now.count[name]-before.count[name]) / took
			r.Failed = (now.failed[name] - before.failed[name]) / took
		}
		if schema := now.schema[name]; schema == before.schema[name] {
			r.P50 = quantile(before.buckets[name], now.buckets[name], schema, 0.5)
			r.P95 = quantile(before.buckets[name], now.buckets[name], schema, 0.95)
			r.P99 = quantile(before.buckets[name], now.buckets[name], schema, 0.99)
		}
		s.o.Operations = append(s.o.Operations, r)
	}
	return s
}
