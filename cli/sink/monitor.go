package sink

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"tandem/client/httpapi"
	"tandem/internal/kafka"
	"tandem/internal/proc"
	"tandem/wire/api"
)

const serverTimeout = 10 * time.Second

var checkNames = []string{"feed", "kafka"}

// monitor has the sink's metrics and problems. Any goroutine may use it.
type monitor struct {
	log io.Writer

	feedProblem, kafkaProblem *atomic.Pointer[string]         // "" if there is none
	writers                   *atomic.Pointer[[]kafka.Writer] // each knows whether it is stalled

	registry          *prometheus.Registry
	records, losses   prometheus.Counter
	copying, caughtUp prometheus.Gauge
}

// readiness is the response to GET /readyz.
type readiness struct {
	Ready  bool              `json:"ready"`
	Checks []api.CheckResult `json:"checks,omitempty"` // those that fail
}

func newMonitor(log io.Writer) monitor {
	m := monitor{log: log, feedProblem: &atomic.Pointer[string]{}, kafkaProblem: &atomic.Pointer[string]{},
		writers: &atomic.Pointer[[]kafka.Writer]{}, registry: prometheus.NewRegistry()}
	m.feedProblem.Store(new("the sink has not connected to the gateway yet"))
	m.kafkaProblem.Store(new("the sink has not opened its topics yet"))
	m.writers.Store(&[]kafka.Writer{})

	m.registry.MustRegister(collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	add := promauto.With(m.registry)
	m.records = add.NewCounter(prometheus.CounterOpts{Name: "tandem_sink_records_total",
		Help: "Records of the feed that Kafka has acknowledged."})
	m.losses = add.NewCounter(prometheus.CounterOpts{Name: "tandem_sink_losses_total",
		Help: "Signs that Kafka has lost records, after which the sink went back to its saved position."})
	m.copying = add.NewGauge(prometheus.GaugeOpts{Name: "tandem_sink_shards_copying",
		Help: "Shards whose copy is not completely in Kafka yet."})
	m.caughtUp = add.NewGauge(prometheus.GaugeOpts{Name: "tandem_sink_caught_up_timestamp_seconds",
		Help: "Unix time before which every acknowledged write is in Kafka; 0 until the sink has caught up."})

	for _, name := range checkNames {
		opts := prometheus.GaugeOpts{Name: "tandem_sink_up", ConstLabels: prometheus.Labels{"check": name},
			Help: "1 if a check of /readyz passes, by check: feed or kafka."}
		add.NewGaugeFunc(opts, func() float64 {
			if findProblems(m)[name] != "" {
				return 0
			}
			return 1
		})
	}

	return m
}

// reportFeed records whether the feed delivers every shard.
func reportFeed(m monitor, batch httpapi.Batch) {
	var problem string
	if batch.Broken != nil {
		problem = batch.Broken.Error()
	} else if len(batch.Checkpoint.Unavailable) > 0 {
		problem = fmt.Sprint("the gateway cannot read the shards ", batch.Checkpoint.Unavailable)
	}
	m.feedProblem.Store(&problem)
}

// reportKafka records a problem with Kafka, or "" for none. It logs the problem if it is new.
func reportKafka(m monitor, problem string) {
	if old := m.kafkaProblem.Swap(&problem); problem != "" && problem != *old {
		fmt.Fprintln(m.log, problem)
	}
}

// reportWrite records that Kafka has acknowledged some records, and with them everything up to a checkpoint.
func reportWrite(m monitor, records int, checkpoint httpapi.Line) {
	m.records.Add(float64(records))
	m.copying.Set(float64(len(checkpoint.Copying)))
	if checkpoint.CaughtUp {
		m.caughtUp.Set(float64(checkpoint.Time.UnixMilli()) / 1000)
	}
}

// findProblems returns the reason why each check fails, or "" if it passes.
func findProblems(m monitor) map[string]string {
	kafkaProblem := *m.kafkaProblem.Load()
	for _, w := range *m.writers.Load() {
		kafkaProblem = cmp.Or(kafka.Stall(w), kafkaProblem)
	}

	return map[string]string{"feed": *m.feedProblem.Load(), "kafka": kafkaProblem}
}

// serve serves /metrics and /readyz in the background, until the server is closed.
func serve(address string, m monitor) (*http.Server, error) {
	listener, err := proc.Listen(address)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(m.log, "serving /metrics and /readyz on %s\n", listener.Addr())

	routes := http.NewServeMux()
	routes.Handle("GET /metrics", promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{}))
	routes.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) { writeReadiness(w, m) })

	server := &http.Server{Handler: routes, ReadTimeout: serverTimeout, WriteTimeout: serverTimeout}
	go func() { _ = server.Serve(listener) }() // Serve retries after a temporary error, such as too many open files

	return server, nil
}

func writeReadiness(w http.ResponseWriter, m monitor) {
	var failing []api.CheckResult
	problems := findProblems(m)
	for _, name := range checkNames {
		if problems[name] != "" {
			failing = append(failing, api.CheckResult{Name: name, Reason: problems[name]})
		}
	}

	w.Header().Set("Content-Type", "application/json")
	if len(failing) > 0 {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_ = json.NewEncoder(w).Encode(readiness{Ready: len(failing) == 0, Checks: failing})
}
