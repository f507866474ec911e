package router

import (
	"cmp"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire/certs"
	"tandem/wire/peer"
)

const (
	// Budget is the time in which a request completes on a quiet machine, even through a failover.
	Budget = 240 * time.Millisecond

	// ListDeadline is the deadline of a list or a count, including its patience. It is long because such a request
	// takes several round trips, and can wait safely.
	ListDeadline = 9 * time.Second
)

// Config holds a router's settings.
type Config struct {
	Cluster     string        // the cluster's name
	Incarnation string        // the UUID of the cluster to serve; "" for that of the majority at the start
	Listen      string        // this gateway's listen address, which identifies it to the nodes
	Role        string        // shard.RoleClient in an application; "" in a gateway. A certificate's role overrides it.
	Build       string        // describes this program to the nodes
	Links       int           // connections per node
	DialTimeout time.Duration // for each step of connecting; 0 means defaultDialTimeout, or Silence if that is longer
	SendTimeout time.Duration // for each socket write; 0 means defaultSendTimeout
	Window      int64         // the bytes of bulk writes that a new link carries at once; 0 means firstWindow
	Silence     time.Duration // a connection is closed if a response is overdue and nothing arrives for this long
	Anonymous   bool          // the owner serves callers without a token, so it must obey ViewSet.Auth
	Leased      bool          // ping often enough for HasLease, however long Silence is
	Paced       bool          // slow down for an overloaded node (see admit.Pace); for an owner without admission control

	// The following fields are read on each request, so a copy of a Router may override them.
	Deadline    time.Duration // timeout of a whole request, including retries
	Patience    time.Duration // the last part of Deadline, in which a request is late, and retries wait for slow nodes
	Try         time.Duration // timeout of one attempt
	MaxTry      time.Duration // if longer than Try, the timeout grows up to this while attempts reach their node too late
	SlowRequest time.Duration // a request that takes at least this long gets a Timing in its Outcome
	Traced      bool          // if true, every request gets a Timing in its Outcome
}

// Router holds the connections to a cluster's nodes. No field changes after Start.
type Router struct {
	Config  Config
	Layout  shard.Layout
	Members []host.Member            // the --nodes setting; the current nodes are in Views
	Book    peer.Book                // chooses the address at which to dial a node
	Views   *atomic.Pointer[ViewSet] // written only by mergeReports

	started  int64          // when Start was called
	process  uint32         // identifies this process's clock in stamps
	greeting shard.Greeting // what the gateway sends in handshakes, before currentGreeting completes it

	// From the links to mergeReports.
	viewReports    chan viewReport
	clusterReports chan clusterReport
	endedLinks     chan string // the node's name, for each retired link that has stopped dialing

	outages  chan outage     // from the links to logOutages
	stopping chan struct{}   // closed by Stop
	loops    *sync.WaitGroup // has mergeReports and logOutages

	// Supplied by the router's owner.
	certs   certs.Source
	gate    Gate
	metrics Metrics
	log     *slog.Logger
}

// Start connects to the nodes in the background. Its goroutines run until Stop.
func Start(c Config, members []host.Member, layout shard.Layout, source certs.Source, gate Gate, m Metrics,
	log *slog.Logger) *Router {
	if source.On() {
		c.Role = source.Now().Who.Role
	}

	router := &Router{
		Config:         c,
		Layout:         layout,
		Members:        members,
		Book:           peer.OpenBook(members, host.AskNameServer),
		Views:          NewViews(ViewSet{Changed: make(chan struct{})}),
		started:        host.Clock(),
		process:        rand.Uint32(),
		endedLinks:     make(chan string),
		greeting:       peer.FirstGreeting(cmp.Or(c.Role, shard.RoleGateway), c.Cluster, c.Listen, members, layout.Shards),
		viewReports:    make(chan viewReport, len(members)),
		clusterReports: make(chan clusterReport, len(members)),
		outages:        make(chan outage, len(members)),
		stopping:       make(chan struct{}),
		loops:          &sync.WaitGroup{},
		certs:          source,
		gate:           gate,
		metrics:        m,
		log:            log,
	}
	router.greeting.Ring = shard.RingHash(router.greeting.Names)
	router.greeting.Build = c.Build

	running := map[string]int{}
	publishNodes(router, unheardSet(router, noCluster), running)

	router.loops.Go(func() { mergeReports(router, running) })
	router.loops.Go(func() { logOutages(router, time.Now()) })

	return router
}

// AwaitStart returns the current ViewSet. If the router has just started, it first waits with Config.Patience for a
// node to report its views.
func AwaitStart(router *Router) *ViewSet {
	for {
		set := router.Views.Load()
		left := time.Duration(router.started-host.Clock()) + router.Config.Patience
		if set.Heard || left <= 0 || LacksTokens(&router.Config, set) {
			return set
		}

		host.Await(set.Changed, left)
	}
}

// Stop closes a router's connections and ends its goroutines. It waits for dials that are in progress. Requests that
// have not finished fail at their deadline. Call it once.
func Stop(router *Router) {
	close(router.stopping)
	router.loops.Wait()
	peer.CloseBook(router.Book)
}
