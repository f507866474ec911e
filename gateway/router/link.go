package router

import (
	"time"

	"tandem/gateway/api"
	"tandem/wire"
)

const (
	maxQueued  = 1024 // requests per link that wait to be written
	maxPending = 1000 // requests per link that wait for a response; a node reads at most 1,024
)

// Link is the handle of a goroutine (runLink) that maintains one connection to a node.
type Link struct {
	State chan chan<- api.NodeHealth // send a channel to receive the connection's state on it
	Nudge chan struct{}              // makes the link ping now if it is connected, or dial now if it is not

	name        string        // the node's name
	tick        time.Duration // the interval at which the heartbeat advances
	requests    chan request
	viewReports chan<- viewReport
}

// request is a message for a link to send. The link sends exactly one reply.
type request struct {
	message    *wire.Message      // read-only, because attempts share it
	conditions *api.Preconditions // added to the frame of a write; may be nil
	reply      chan reply         // must have room, so that the link never blocks
	attempt    attempt
	to         replyTo
	progress   chan<- struct{} // for a list: signaled for each partial response

	// Set by the link.
	written int64         // when the frame was encoded
	records []wire.Record // the records of the partial list responses received so far
}

// replyTo identifies the operation of a Wave that sent a request, and the replica that it went to (see currentSide).
type replyTo struct{ operation, side int }

// reply is a node's response to a request, or the reason why there is none.
type reply struct {
	message   *wire.Message
	tagSuffix string // identifies the responding cluster in entity tags (ETags)
	err       error

	// Copied from the request.
	attempt attempt
	to      replyTo
}

func newLink(node string, tick time.Duration, viewReports chan<- viewReport) *Link {
	return &Link{
		State:       make(chan chan<- api.NodeHealth),
		Nudge:       make(chan struct{}, 1),
		name:        node,
		tick:        tick,
		requests:    make(chan request, maxQueued),
		viewReports: viewReports,
	}
}

// failRequest replies to a request with an error.
func failRequest(r *request, err error) {
	r.reply <- reply{err: err, attempt: r.attempt, to: r.to}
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

// NodeStates returns the state of each node's connections. A node is up if any of its links is.
func NodeStates(router *Router) []api.NodeHealth {
	nodes := make([]api.NodeHealth, len(router.Members))
	for i, links := range router.Links {
		for _, link := range links {
			state := api.NodeHealth{Reason: "its connection is busy"}
			response := make(chan api.NodeHealth, 1)
			select {
			case link.State <- response:
				state = <-response
			case <-time.After(router.Config.Try):
			}

			if !nodes[i].Up {
				nodes[i] = state
			}
		}
	}
	return nodes
}
