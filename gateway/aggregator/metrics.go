package aggregator

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	registry *prometheus.Registry

	events, resets                         prometheus.Counter
	snapshots, failedSnapshots, savedUsers prometheus.Counter
	users, copying, caughtUp               prometheus.Gauge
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

		snapshots:       counter("tandem_aggregator_snapshots_total", "Snapshots saved."),
		failedSnapshots: counter("tandem_aggregator_snapshot_failures_total", "Snapshots that could not be saved."),
		savedUsers:      counter("tandem_aggregator_saved_users_total", "Changed and deleted users in the saved snapshots."),

		users: gauge("tandem_aggregator_users", "Users in memory."),
		copying: gauge("tandem_aggregator_shards_copying", "Shards that the aggregator has not finished copying from "+
			"the cluster."),
		caughtUp: gauge("tandem_aggregator_caught_up_timestamp_seconds",
			"Unix time at which the aggregator last had every event of its partition; 0 if it never has."),
	}
}
