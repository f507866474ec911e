package router

import (
	"errors"
	"net"
	"time"

	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire/api"
	"tandem/wire/peer"
)

const (
	// The pause between dials doubles from the minimum to the maximum. Both are short, so that a node that comes back
	// is used again within a request's deadline (rule R19).
	minRedialPause = 5 * time.Millisecond
	maxRedialPause = 50 * time.Millisecond

	// unreachableAfter is how long a link must be down before its node counts as unreachable. A request fails before
	// its deadline if both replicas are unreachable.
	unreachableAfter = 1500 * time.Millisecond

	// silentAfter replaces unreachableAfter while dials time out, because the node may only be paused.
	silentAfter = 2500 * time.Millisecond

	// retiredLinger is how long a link keeps replying to requests with an error after it was retired (see
	// Link.retired). Only a caller with an outdated ViewSet can still send it a request. If one does so even later,
	// that attempt simply times out.
	retiredLinger = 5 * time.Second
)

// downtime is the state of a link between connections.
type downtime struct {
	since time.Time     // when the last connection ended
	pause time.Duration // how long to wait before the next dial
	dial  time.Duration // the timeout of the next dial, if that is longer than usual
	route peer.Route    // the address used for the last dial
	known string        // the node's address in the roster, if any
	err   error         // the error with which requests fail until the link is connected again

	timedOut     bool // the last dial or connection has ended in a timeout
	isPersistent bool // the link has been down for so long that its node counts as unreachable
}

// runLink maintains one connection to a node until the link is retired, that is, until the node leaves the cluster or
// gets another number, or the router stops. While disconnected, the link fails its requests immediately.
func runLink(router *Router, link *Link) {
	down := downtime{since: time.Now(), pause: minRedialPause}
	var mismatch shard.Misfit // why the last handshake was rejected, if it was
	var lastProcess uint32    // the node's process in the last session
	if window := router.Config.Window; window > 0 {
		link.flow.window.Store(window)
	}

	for {
		// Publishing slots without the node comes after retiring its links. So if the link is not retired after this
		// load, the slots have its node.
		slots := router.Views.Load().Topology.Slots
		if host.IsClosed(link.retired) {
			break
		}

		// Choose the address.
		slot := slots[shard.SlotOf(slots, link.name)]
		down.route = peer.RouteTo(router.Book, slot)
		down.known = slot.Address
		if down.err == nil {
			down.err = disconnectedError(down, errors.New("still connecting"))
		}

		// Export the gauge even while it is 0. Skip a joining node, which may not have started yet and must not set off
		// an alert.
		if slot.Status != shard.SlotJoining {
			router.metrics.LinksUp(link.name, 0)
		}

		s, err := connect(router, link, down)
		mismatch = recordMismatch(router, link.name, mismatch, err)

		keepsAddress := errors.Is(err, errClusterUnknown) || errors.Is(err, errRetired)
		if err != nil && !keepsAddress {
			peer.RouteFailed(router.Book, down.route)
		}

		// Serve requests for as long as the connection lasts.
		var lifetime time.Duration
		if err == nil {
			peer.RouteWorked(router.Book, down.route)
			connected := time.Now()
			if s.process == lastProcess { // the node has not restarted, so it may only have been slow
				noteDelay(link, router.Config.Silence)
			} else if lastProcess != 0 { // a restart may be the cure, so it ends a probation
				link.conduct.Store(&conduct{})
			}
			lastProcess = s.process
			noteConduct(router, link, observation{connected: true}) // so that a survey may ask the node at once

			router.metrics.LinksUp(link.name, 1)
			err = serveLink(router, link, s)
			router.metrics.LinksUp(link.name, -1)
			s.conn.Close()
			close(s.ended)

			down.since = time.Now()
			lifetime = down.since.Sub(connected)
		}

		if errors.Is(err, peer.ErrLargePacketsPass) { // neither an outage nor a delay, so start afresh
			down = downtime{since: time.Now(), pause: minRedialPause}
			lastProcess = 0
			continue
		}

		down.timedOut = errors.Is(err, errSilent) || isTimeout(err)
		noteConduct(router, link, observeFailure(link, down.timedOut))
		if !host.IsClosed(link.retired) {
			down = awaitRedial(router, link, down, err, lifetime)
		}
	}

	recordMismatch(router, link.name, mismatch, nil) // takes the link out of the gauge
	router.endedLinks <- link.name
	rejectUntil(link, notMemberError(link.name), time.After(retiredLinger), router.stopping)
}

// recordMismatch updates the gauge of links whose handshake was rejected. previous is the reason why the link's
// previous dial was rejected, or "". recordMismatch returns the reason for the latest dial, whose error is dialErr.
func recordMismatch(router *Router, node string, previous shard.Misfit, dialErr error) shard.Misfit {
	mismatch, _ := errors.AsType[peer.MisfitError](dialErr)
	if mismatch.In == previous {
		return previous
	}

	if previous != "" {
		router.metrics.LinksRejected(node, previous, -1)
	}
	if mismatch.In != "" {
		router.metrics.LinksRejected(node, mismatch.In, 1)
	}
	return mismatch.In
}

// awaitRedial reports to logOutages that a dial failed, or that a connection ended after the given lifetime. It then
// fails the link's requests until the next dial is due.
func awaitRedial(router *Router, link *Link, down downtime, cause error, lifetime time.Duration) downtime {
	// Reset the backoff only after a stable connection, so that a node that closes each connection right after the
	// handshake is redialed as slowly as one that is down.
	if lifetime > stableAfter {
		down.pause = minRedialPause
	}
	down.isPersistent = isUnreachable(time.Since(down.since), cause, slackOf(link))
	down.err = disconnectedError(down, cause)

	router.outages <- outage{node: link.name, kind: outageKind(cause), err: cause, lifetime: lifetime, at: time.Now()}
	due := time.Now().Add(down.pause)
	rejectUntil(link, down.err, time.After(down.pause), link.Nudge)

	// A pause that ends late shows a busy machine. Before its first connection, a link has no other sign of that.
	noteDelay(link, time.Since(due))

	// Back off.
	down.pause = min(2*down.pause, maxRedialPause)
	doubled := min(2*dialTimeout(&router.Config, down), maxDialTimeout)
	down.dial = 0
	if isTimeout(cause) { // the network may be too slow for the same dial ever to succeed
		down.dial = doubled
	}
	return down
}

// isUnreachable reports whether it is futile to wait for a link that has been down for some time. Only a timeout can be
// the work of a busy machine.
func isUnreachable(down time.Duration, cause error, slack time.Duration) bool {
	if isTimeout(cause) {
		return down > silentAfter+slackFactor*slack
	}

	return down > unreachableAfter
}

func isTimeout(err error) bool {
	netErr, ok := errors.AsType[net.Error](err)
	return ok && netErr.Timeout()
}

// rejectUntil runs instead of serveLink while a link is down: it fails requests with err and responds to state queries.
// It returns the first value received from done, or the zero value if nudged is signaled first.
func rejectUntil[T any](link *Link, err error, done <-chan T, nudged <-chan struct{}) (result T) {
	for {
		select {
		case r := <-link.requests:
			failRequest(link, &r, err)

		case response := <-link.State:
			state := api.NodeHealth{Reason: err.Error()}
			// Report only the mismatch, without the "cannot be reached" prefix.
			if mismatch, ok := errors.AsType[peer.MisfitError](err); ok {
				state = api.NodeHealth{Reason: mismatch.Text, Mismatch: mismatch.In}
			}
			response <- state

		case result = <-done:
			return result

		case <-nudged:
			return result
		}
	}
}
