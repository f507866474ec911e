package router

import (
	"sync/atomic"
	"time"

	"tandem/shard"
	"tandem/shard/admit"
	"tandem/wire"
	"tandem/wire/api"
)

const (
	maxQueued  = 1024 // the most requests that may wait to be written to one link
	maxPending = 1000 // the most requests that may await a response on one link; below the node's own limit of 1,024
)

// Link is the handle of a goroutine (runLink) that maintains one connection to a node.
type Link struct {
	State chan chan<- api.NodeHealth // send a channel to receive the connection's state on it
	Nudge chan struct{}              // makes the link ping now if it is connected, or dial now if it is not

	name        string            // the node's name
	tick        time.Duration     // the interval at which the heartbeat advances
	requests    chan request      // those that wait to be sent
	retired     chan struct{}     // closed when the router stops, or the node loses its number
	viewReports chan<- viewReport // to mergeReports
	delays      admit.Slack       // the recent delays behind slack; only runLink's goroutine may use it

	// runLink's goroutine publishes the following values, and any other may read them.
	clock     atomic.Pointer[shard.ClockSample] // of the node's uptime; nil before the first connection
	shared    atomic.Pointer[clockOffset]       // nil until a node has reported the cluster's clock
	confirmed atomic.Int64                      // when the last answered ping was sent; 0 before the first
	pace      atomic.Pointer[admit.Pace]        // nil until the node first refuses a request, and without Config.Paced
	slack     atomic.Int64                      // added to the link's timeouts, in ns
	transit   atomic.Int64                      // how long a request may spend in the network, in ns
	conduct   atomic.Pointer[conduct]           // how promptly the node responds

	dropsLarge *atomic.Bool // as in peer.Path; the links to a node share it

	flow flow
}

// request is a message for a link to send. The link delivers exactly one reply for each request.
type request struct {
	message    *wire.Message      // read-only, because all attempts of an operation share the message
	conditions *api.Preconditions // added to the frame of a write; may be nil
	reply      chan reply         // must have buffer space for the reply, so that the link never blocks
	attempt    attempt            // zero unless the request is a get or a write
	to         replyTo            // tells the sender what the reply is for
	survey     uint64             // for a get, or without a message for its survey: the revision
	epoch      uint64             // for a get with a survey
	progress   chan<- struct{}    // for a list: signaled for each partial response
	room       room               // for a bulk write; it is released with the reply

	// The link sets the following fields.
	written int64          // when the frame was encoded
	records []shard.Record // the records of the partial list responses received so far
}

// replyTo identifies the operation of a Wave that sent a request, its step, and the node that the request went to.
type replyTo struct {
	operation, step, node int
	isSurvey              bool // the request is no attempt, but its survey of the backup
}

// reply is a node's response to a request, or the error that prevented a response.
type reply struct {
	message   *wire.Message
	tagSuffix string // identifies the responding cluster in entity tags (ETags)
	err       error

	// The following fields are copied from the request.
	attempt attempt
	to      replyTo
}

func newLink(node string, tick time.Duration, viewReports chan<- viewReport) *Link {
	link := &Link{
		State:       make(chan chan<- api.NodeHealth),
		Nudge:       make(chan struct{}, 1),
		name:        node,
		tick:        tick,
		requests:    make(chan request, maxQueued),
		retired:     make(chan struct{}),
		viewReports: viewReports,
		dropsLarge:  &atomic.Bool{},
	}
	link.conduct.Store(&conduct{})
	link.flow.window.Store(firstWindow)

	return link
}

// enqueue passes a request to a link, or fails it if the link's queue is full.
func enqueue(link *Link, r request) {
	select {
	case link.requests <- r:
	default:
		link.flow.load.Add(-r.room.bytes)
		r.reply <- reply{err: queueFullError(link.name), attempt: r.attempt, to: r.to}
	}
}

// failRequest replies to a request with an error, unless it is the link's own.
func failRequest(link *Link, r *request, err error) {
	link.flow.load.Add(-r.room.bytes)
	if r.reply != nil {
		r.reply <- reply{err: err, attempt: r.attempt, to: r.to}
	}
}

// nudge makes each link check its connection, or dial, immediately.
func nudge(links []*Link) {
	for _, link := range links {
		select {
		case link.Nudge <- struct{}{}:
		default: // the link has a nudge pending already
		}
	}
}

// NodeStates returns the state of the connections to each node in set, indexed by node number, including unused
// numbers. A node is up if any of its links is.
func NodeStates(router *Router, set *ViewSet) []api.NodeHealth {
	nodes := make([]api.NodeHealth, len(set.Nodes))
	for i, node := range set.Nodes {
		if node.Links == nil {
			nodes[i].Reason = node.Name + " " + notMemberText
		}

		for _, link := range node.Links {
			state := api.NodeHealth{Reason: "state unknown: the gateway's connection to this node is too busy to report it"}
			response := make(chan api.NodeHealth, 1)
			select {
			case link.State <- response:
				state = <-response
			case <-time.After(router.Config.Try + slackOf(link)):
			}

			if !nodes[i].Up {
				nodes[i] = state
			}
		}
	}
	return nodes
}
