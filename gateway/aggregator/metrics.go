package aggregator

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"tandem/gateway/aggregator/fold"
)

type metrics struct {
	registry *prometheus.Registry

	events, resets, mismatches               prometheus.Counter
	snapshots, failedSnapshots, savedUsers   prometheus.Counter
	users, copying, stale, caughtUp, stalled prometheus.Gauge
}

func newMetrics() metrics {
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))

	counter := func(name, help string) prometheus.Counter {
		return promauto.With(registry).NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return promauto.With(registry).NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}

	return metrics{
		registry: registry,

		events: counter("tandem_aggregator_events_total", "Writes and copied users received from the feed."),
		resets: counter("tandem_aggregator_resets_total", "Shards copied again because events were missing."),
		mismatches: counter("tandem_aggregator_snapshot_mismatches_total",
			"Shards copied again because the stored snapshot did not match their count and digest."),

		snapshots:       counter("tandem_aggregator_snapshots_total", "Snapshots saved."),
		failedSnapshots: counter("tandem_aggregator_snapshot_failures_total", "Snapshots that could not be saved."),
		savedUsers:      counter("tandem_aggregator_saved_users_total", "Changed and deleted users in the saved snapshots."),
		stalled:         gauge("tandem_aggregator_snapshot_stalled", "1 while the store makes no progress with a snapshot."),

		users: gauge("tandem_aggregator_users", "Users in memory."),
		copying: gauge("tandem_aggregator_shards_copying", "Shards that the aggregator has not finished copying from "+
			"the cluster."),
		stale: gauge("tandem_aggregator_shards_stale", "Shards of which the feed has no news, or that are far behind."),
		caughtUp: gauge("tandem_aggregator_caught_up_timestamp_seconds",
			"Unix time at which the aggregator last had every event of its partition; 0 if it never has."),
	}
}

func setGauges(m metrics, state *fold.State) {
	m.users.Set(float64(state.Count))
	m.copying.Set(float64(len(state.Position.Copying)))
}
