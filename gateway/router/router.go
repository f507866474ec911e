package router

import (
	"log/slog"
	"time"

	"tandem/gateway/admission"
	"tandem/gateway/api"
	"tandem/gateway/metrics"
	"tandem/shard"
	"tandem/wire/certs"
	"tandem/wire/peer"
	"tandem/wire/proc"
)

// Config holds a router's settings. Deadline, Try, SlowRequest and Traced are read for each request, so a copy of
// a router may have others.
type Config struct {
	Cluster     string
	Incarnation string // the one to serve; "" for that of most nodes
	Listen      string // names this gateway to the nodes
	Links       int    // connections to each node
	Silence     time.Duration

	Deadline    time.Duration
	Try         time.Duration
	SlowRequest time.Duration
	Traced      bool // every request keeps its timing, not only slow and failed ones
}

// Router holds the connections to a cluster's nodes and the channels of its loops. No field changes after the start.
type Router struct {
	Config  Config
	Layout  shard.Layout
	Members []proc.Member
	Names   []proc.Names // by node: where it is dialled
	Links   [][]*Link    // by node: its connections
	Views   chan ViewSet // a cell; see CurrentViews

	greeting       shard.Greeting     // what this gateway says of itself, but for its cluster's incarnation
	viewReports    chan viewReport    // what nodes say the views are
	clusterReports chan clusterReport // and of which cluster they are
	outages        chan outage        // why there is no connection to them
	certs          certs.Source       // with which nodes are dialled
	gate           *admission.Gate    // has the retry budget, and shows whether the gateway is busy
	metrics        metrics.Metrics
	log            *slog.Logger
}

// Start connects to the nodes in the background. Its loops run until the process ends.
func Start(c Config, members []proc.Member, layout shard.Layout, source certs.Source, gate *admission.Gate, m metrics.Metrics,
	log *slog.Logger) *Router {
	router := &Router{
		Config:         c,
		Layout:         layout,
		Members:        members,
		Links:          make([][]*Link, len(members)),
		Views:          make(chan ViewSet, 1),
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

	for _, reason := range [...]failure{silence, unsent, broken, notLeader, unavailable, overdue, busy, diskError, stuck,
		unreachable, notHere, unsure, outdated, RetryCover} {
		m.Retries.WithLabelValues(string(reason)) // shown as 0 until there is one
	}

	views := make([]shard.View, layout.Shards) // the initial ones, until a node reports others
	for s := range views {
		views[s] = shard.InitialView(layout, s)
	}
	router.Views <- ViewSet{Views: views, Changed: make(chan struct{})}

	for node, member := range members {
		names := proc.NewNames(member.Address, proc.AskNameServer)
		router.Names = append(router.Names, names)
		go proc.RunNames(names)
		for range c.Links {
			link := &Link{member.Name, max(c.Silence/silenceTicks, time.Millisecond),
				make(chan request, linkQueue), make(chan chan<- api.NodeHealth), make(chan struct{}, 1),
				router.viewReports}
			router.Links[node] = append(router.Links[node], link)
		}
	}

	go mergeReports(router)
	go logOutages(router, time.Now())
	for node, links := range router.Links {
		for _, link := range links {
			go runLink(router, node, link)
		}
	}

	return router
}
