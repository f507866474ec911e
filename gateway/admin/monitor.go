package admin

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"tandem/gateway/forward"
	"tandem/gateway/metrics"
	"tandem/internal/delays"
	"tandem/router"
	"tandem/wire/api"
	"tandem/wire/certs"
)

const (
	refreshInterval = 500 * time.Millisecond // between two overviews
	spaceInterval   = 10 * time.Second       // between two estimates of the space, for which each node reads some users
)

// Monitor builds overviews of the cluster for its subscribers, by querying the nodes over their text ports.
type Monitor struct {
	Subscriptions chan Subscription
	NodeOperation atomic.Pointer[api.NodeOperation] // written by FollowOperation
	HTTPS         atomic.Pointer[tls.Config]        // from certs.Server; nil without HTTPS

	router      *router.Router
	aggregators forward.Pool
	certs       certs.Source
	exposures   []string // not nil
	metrics     metrics.Metrics
	late        *atomic.Pointer[delays.Log] // when requests were late
	log         *slog.Logger
}

// Subscription starts or cancels the delivery of overviews, encoded as JSON.
type Subscription struct {
	Out    chan []byte // must have capacity 1; a new overview replaces an unread one
	Cancel bool
}

// StartMonitor starts the goroutine that builds overviews. exposure is a security warning for the overview, or
// empty.
func StartMonitor(r *router.Router, aggregators forward.Pool, source certs.Source, exposure string, m metrics.Metrics,
	late *atomic.Pointer[delays.Log], log *slog.Logger) *Monitor {
	monitor := &Monitor{
		Subscriptions: make(chan Subscription),
		router:        r,
		aggregators:   aggregators,
		certs:         source,
		exposures:     []string{},
		metrics:       m,
		late:          late,
		log:           log,
	}
	if exposure != "" {
		monitor.exposures = []string{"this gateway: " + exposure}
	}

	go runMonitor(monitor)
	go delays.WatchCPU(m.CPUWaits)

	return monitor
}

// runMonitor builds overviews and sends them to the subscribers, forever.
func runMonitor(monitor *Monitor) {
	subscribers := map[chan []byte]bool{}
	ticker := time.NewTicker(refreshInterval)

	var builtAt time.Time               // when the last overview was finished
	var latest []byte                   // the last overview sent; nil if the current subscribers have had none
	var unservedSince map[int]time.Time // by shard
	var samples []sample                // of the request metrics, oldest first
	var space IndexSurvey               // the last one, from which the cluster's size is estimated

	for {
		// Wait until an overview is due: at the next tick, or for a new subscriber if there is no recent one.
		tick := ticker.C
		if len(subscribers) == 0 {
			tick = nil
		}

		select {
		case <-tick:
		case s := <-monitor.Subscriptions:
			if s.Cancel {
				delete(subscribers, s.Out)
				if len(subscribers) == 0 {
					latest = nil
					unservedSince = nil
				}
				continue
			}

			subscribers[s.Out] = true
			if latest != nil && time.Since(builtAt) < refreshInterval {
				s.Out <- latest
				continue
			}
		}

		overview := buildOverview(monitor)
		overview.NodeOperation = monitor.NodeOperation.Load()
		overview.Aggregators = forward.Describe(monitor.aggregators)
		unservedSince = markMoving(&overview, unservedSince)
		samples = addSample(samples, monitor.metrics, overview.At)
		overview.Operations = operationRates(samples[0], samples[len(samples)-1])

		// Some clients read only one overview. Delay the first one while a shard may be changing leaders, so that such
		// clients see each shard as either served or part of a finding.
		if latest == nil && slices.ContainsFunc(overview.Shards, isUndecided) {
			continue
		}

		// Ask the nodes for their copies only if a shard is down, or if a node that has left may still be running.
		var copies CopySurvey
		down := slices.ContainsFunc(overview.Shards, isDown)
		if down || slices.ContainsFunc(overview.Nodes, rejectsStore) {
			copies = SurveyCopies(clusterOf(monitor), overview.Nodes)
			overview.Hints = append(overview.Hints, RemovedNodeHints(copies, down)...)
		}
		overview.Health, overview.Findings = diagnose(&overview, copies, JudgeCopies(copies))

		// Warn if the data takes too much space. A node in trouble would delay the survey, and with it the overview.
		if !slices.ContainsFunc(overview.Nodes, func(n api.NodeOverview) bool { return n.State != stateLive }) {
			if time.Since(space.start) > spaceInterval {
				space = SurveyIndexes(clusterOf(monitor), true, "")
			}
			if warning := ProjectSpace(space).Warning; warning != "" {
				overview.Hints = append(overview.Hints, warning)
			}
		}

		var encoded bytes.Buffer
		encoder := json.NewEncoder(&encoded)
		encoder.SetEscapeHTML(false)
		if err := encoder.Encode(overview); err != nil {
			monitor.log.Error("cannot encode the cluster overview", "error", err)
			continue
		}
		latest = encoded.Bytes()

		// Pause even after a slow overview. Otherwise clients would wait for further ones to subscribe and to cancel.
		builtAt = time.Now()
		ticker.Reset(refreshInterval)

		// Only this goroutine sends on these channels, so a send cannot block once the channel is empty.
		for out := range subscribers {
			select {
			case <-out: // discard the previous overview if the subscriber has not read it
			default:
			}
			out <- latest
		}
	}
}
