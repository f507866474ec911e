package router

import (
	"log/slog"
	"sync/atomic"
	"time"

	"tandem/gateway/admission"
	"tandem/gateway/metrics"
	"tandem/shard"
	"tandem/wire/certs"
	"tandem/wire/peer"
	"tandem/wire/proc"
)

// Config holds a router's settings.
type Config struct {
	Cluster     string
	Incarnation string        // the UUID of the cluster to serve; "" to follow the majority of the nodes
	Listen      string        // this gateway's listen address, which identifies it to the nodes
	Links       int           // connections per node
	Silence     time.Duration // a connection is closed if a response is overdue and nothing arrives for this long

	// The following fields are read on each request, so a copy of a Router may override them.
	Deadline    time.Duration // timeout of a whole request, including retries
	Try         time.Duration // timeout of one attempt
	SlowRequest time.Duration // a request that takes at least this long gets a Timing in its Outcome
	Traced      bool          // if true, every request gets a Timing in its Outcome
}

// Router holds the connections to a cluster's nodes. No field changes after Start.
type Router struct {
	Config  Config
	Layout  shard.Layout
	Members []proc.Member            // the --nodes setting; the current nodes are in Views
	Book    peer.Book                // chooses the address at which to dial a node
	Views   *atomic.Pointer[ViewSet] // written only by mergeReports

	greeting       shard.Greeting // what the gateway sends in handshakes; connect adds the incarnation and the roster
	viewReports    chan viewReport
	clusterReports chan clusterReport
	endedLinks     chan string // the node's name, for each retired link that has stopped dialing
	outages        chan outage
	certs          certs.Source
	gate           *admission.Gate // has the retry budget and the number of requests in flight
	metrics        metrics.Metrics
	log            *slog.Logger
}

// Start connects to the nodes in the background. Its goroutines run until the process exits.
func Start(c Config, members []proc.Member, layout shard.Layout, source certs.Source, gate *admission.Gate,
	m metrics.Metrics, log *slog.Logger) *Router {
	router := &Router{
		Config:         c,
		Layout:         layout,
		Members:        members,
		Book:           peer.OpenBook(members, proc.AskNameServer),
		Views:          NewViews(ViewSet{Changed: make(chan struct{})}),
		endedLinks:     make(chan string),
		greeting:       peer.FirstGreeting(shard.RoleGateway, c.Cluster, c.Listen, members, layout.Shards),
		viewReports:    make(chan viewReport, len(members)),
		clusterReports: make(chan clusterReport, len(members)),
		outages:        make(chan outage, len(members)),
		certs:          source,
		gate:           gate,
		metrics:        m,
		log:            log,
	}
	router.greeting.Ring = shard.RingHash(router.greeting.Names)
	router.greeting.Build = proc.Build()

	for _, reason := range retryReasons {
		m.Retries.WithLabelValues(string(reason)) // export the series as 0 before the first retry
	}

	running := map[string]int{}
	topology := shard.FoundingTopology(layout, peer.FoundingRoster(members).Slots)
	publishNodes(router, ViewSet{Views: initialViews(layout), Topology: topology}, running)

	go mergeReports(router, running)
	go logOutages(router, time.Now())

	return router
}
