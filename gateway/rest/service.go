package rest

import (
	"log/slog"
	"time"

	"golang.org/x/time/rate"

	"tandem/gateway/admission"
	"tandem/gateway/audit"
	"tandem/gateway/metrics"
	"tandem/gateway/router"
	"tandem/gateway/status"
	"tandem/gateway/tracing"
)

// maxBodies bounds the large bodies that are read at once, and so the memory they take: up to 256 KiB each.
const maxBodies = 128

// failureLines is how many lines the log may have of single requests that failed, before it is one a second.
const failureLines = 10

// Config holds the settings of the REST interface. Deadline, SlowRequest and SlowKB are read for each request, so
// a copy of a service may have others.
type Config struct {
	Deadline    time.Duration
	SlowRequest time.Duration
	SlowKB      int

	Lists    int
	UnreadMB int

	ClientConnections int
	ClientRate        int
	ClientBurst       int

	OpenMetrics bool
	OpenConsole bool
}

// Service is what the handlers share. The caller sets the exported fields and passes it to Start. No field changes
// after that.
type Service struct {
	Config   Config
	Router   *router.Router
	Monitor  *status.Monitor
	Gate     *admission.Gate
	Intake   *admission.Intake // nil lets new requests pass freely
	Audit    *audit.Log        // nil without an audit log
	Traces   *tracing.Tracer   // nil without a trace collector
	HasKeys  chan struct{}     // closed when the keys of JWTs have first been read; nil without JWTs
	Draining chan struct{}     // closed when a planned stop begins
	Metrics  metrics.Metrics
	Log      *slog.Logger

	lists        chan struct{} // has an element for each list in flight
	bodies       chan struct{} // for each large body that is being read
	batches      chan struct{} // for each batch that is being read or served
	reservations chan<- reservation
	waves        chan *router.Wave // of batches, whose memory may be used again
	clients      chan clients      // a cell: what is known of the clients' addresses; nil without limits for them
	failures     *rate.Limiter     // of log lines about failed requests
	slow         *rate.Limiter     // of those about slow ones
}

// Start adds the limits that a service's settings call for, and starts the loop that budgets response buffers.
func Start(s Service) *Service {
	s.lists = make(chan struct{}, s.Config.Lists)
	s.bodies = make(chan struct{}, maxBodies)
	s.batches = make(chan struct{}, maxBatches)
	s.waves = make(chan *router.Wave, keptWaves)
	s.clients = newClients(s.Config)
	s.failures = rate.NewLimiter(1, failureLines)
	s.slow = rate.NewLimiter(1, failureLines)

	long := maxLong(s.Config)
	small := s.Config.UnreadMB<<20 - long
	s.Metrics.BufferedMax.WithLabelValues("small").Set(float64(small))
	s.Metrics.BufferedMax.WithLabelValues("long").Set(float64(long))

	reservations := make(chan reservation, 64)
	s.reservations = reservations
	go runBudgets(reservations, unreadBudget{limit: small, gauge: s.Metrics.Buffered.WithLabelValues("small")},
		unreadBudget{limit: long, gauge: s.Metrics.Buffered.WithLabelValues("long")})

	return &s
}
