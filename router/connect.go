package router

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/peer"
)

const (
	// defaultDialTimeout applies to connecting, and again to the handshake. It is short because redialing recovers from
	// a lost SYN sooner than TCP, which waits a second before resending.
	defaultDialTimeout = 100 * time.Millisecond

	// maxDialTimeout limits the doubling after dials that time out, and so how late a healed partition is noticed.
	maxDialTimeout = 500 * time.Millisecond

	// undecidedTimeout is how long a connection stays open while the node has not joined a cluster, or the gateway has
	// not chosen one.
	undecidedTimeout = time.Second
)

// errRetired ends a link's connection when the node has left the cluster or has been given another number.
var errRetired = errors.New("the node has left the cluster, or its position in the list of nodes has changed")

// connect dials a node on down.route, reports its incarnation and roster to mergeReports, and returns a session if the
// node belongs to the cluster that the gateway serves. Until it returns, requests fail with down.err.
func connect(router *Router, link *Link, down downtime) (session, error) {
	// Dial on another goroutine, so that this one can keep failing requests.
	began := host.Clock()
	dialed := make(chan peer.Conn, 1)
	go func() {
		timeout := dialTimeout(&router.Config, down) + slackOf(link)
		greeting := func() shard.Greeting { return currentGreeting(router) }
		options := peer.Options{FullSegments: !down.timedOut && !link.dropsLarge.Load()}
		dialed <- peer.Dial(down.route.Names, timeout, greeting, link.name, router.certs, options)
	}()
	c := rejectUntil(link, down.err, dialed, nil)

	if mismatch, ok := errors.AsType[peer.MisfitError](c.Err); ok && mismatch.Refused {
		mismatch.Text = "the node rejects this gateway: " + mismatch.Text
		return session{}, mismatch
	}
	if c.Err != nil {
		return session{}, c.Err
	}
	if err := checkRoster(c.Theirs.Roster); err != nil {
		c.Raw.Close()
		return session{}, err
	}

	s := newSession(&c)
	sampleRoundTrip(link, &s, began, host.Clock())

	// The handshake may decide which cluster the gateway serves, so wait until mergeReports has taken it into account.
	merged := make(chan struct{}, 1)
	router.clusterReports <- clusterReport{
		node:        link.name,
		incarnation: s.incarnation,
		roster:      c.Theirs.Roster,
		auth:        c.Auth,
		recovered:   s.recovered,
		done:        merged,
	}
	rejectUntil(link, down.err, merged, nil)
	s.views = router.Views.Load()

	// The node's roster may have retired this link, by showing that --nodes is outdated or in another order.
	if host.IsClosed(link.retired) {
		s.conn.Close()
		return session{}, errRetired
	}

	err := checkCluster(s.views, s.incarnation)
	if err == nil && s.recovered < s.views.recovered { // possible if the handshake began before the choice
		err = peer.MisfitError{In: shard.OtherStore, Text: "the node's store predates a recovery"}
	}
	if err == nil && LacksTokens(&router.Config, s.views) {
		err = ErrTokensRequired
	}
	if err == nil {
		path := peer.NewPath(down.route, c.Mine, router.certs, link.dropsLarge, router.log)
		go peer.WatchPath(path, c, s.largePass, s.ended)
		return s, nil
	}

	// If the node has not joined a cluster or the gateway has not chosen one, wait instead of redialing. The wait ends
	// when the node joins (it then closes the connection) or the gateway chooses (mergeReports then signals
	// link.Nudge).
	if s.views.Cluster == noCluster || s.incarnation == noCluster {
		closed := make(chan struct{})
		go discardFrames(s, closed)

		undecided := classified{fmt.Errorf("%s: %w", link.name, err), []error{errLink, errNotSent}}
		rejectUntil(link, undecided, closed, link.Nudge)
	}
	s.conn.Close()

	return session{}, err
}

// currentGreeting returns what the gateway sends in a handshake now.
func currentGreeting(router *Router) shard.Greeting {
	g := router.greeting
	set := router.Views.Load()
	g.Incarnation = set.Cluster
	g.Recovered = set.recovered
	if set.Topology.Revision > 0 {
		g.Roster = set.Topology.Roster
	}
	return g
}

// newSession returns the session of a connection whose handshake has succeeded.
func newSession(c *peer.Conn) session {
	return session{
		conn:         c.Raw,
		in:           c.In,
		codec:        c.Codec.WithBuffers(),
		incarnation:  c.Theirs.Incarnation,
		recovered:    c.Theirs.Recovered,
		tagSuffix:    shard.TagSuffix(c.Theirs.Incarnation),
		process:      uint32(c.Theirs.Nonce),
		clockOffset:  c.Offset,
		uptimeOffset: c.Uptime,
		largePass:    make(chan struct{}),
		ended:        make(chan struct{}),
	}
}

// dialTimeout returns the timeout for each step of a link's next dial, without slack. A node may be silent in a
// handshake for as long as on a connection.
func dialTimeout(c *Config, down downtime) time.Duration {
	return max(cmp.Or(c.DialTimeout, max(defaultDialTimeout, c.Silence)), down.dial)
}

// discardFrames reads a connection until it ends or undecidedTimeout has passed, and then closes done.
func discardFrames(s session, done chan<- struct{}) {
	defer close(done)
	_ = s.conn.SetReadDeadline(time.Now().Add(undecidedTimeout))

	var buffer []byte
	var err error
	for err == nil {
		buffer, err = wire.ReadFrame(s.in, buffer)
	}
}
