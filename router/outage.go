package router

import (
	"errors"
	"time"

	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire/peer"
)

const (
	minLogInterval      = time.Second      // the minimum time between two warnings on the same subject
	mismatchLogInterval = 10 * time.Second // how often the warning about a rejected handshake is repeated
	resolveGrace        = 5 * time.Second  // how long after start-up DNS failures are left out of the log
	stableAfter         = time.Second      // a connection must last longer than this to count as a recovery
)

// The kinds of outage, apart from rejected handshakes, whose kind is a shard.Misfit.
const (
	outageLost        = "lost"        // the connection broke, or the dial failed
	outageUndecided   = "undecided"   // the node or the gateway has no cluster yet
	outageUnresolved  = "unresolved"  // the node's name has no address
	outageUndecodable = "undecodable" // the node sent an invalid frame
)

// outage reports a failed dial or the end of a connection.
type outage struct {
	node     string        // its name
	kind     string        // one of the kinds above, or a shard.Misfit
	err      error         // the cause
	lifetime time.Duration // how long the connection lasted; 0 for a failed dial
	at       time.Time     // when the link noticed it
}

// outageKind classifies the error of a dial or a connection.
func outageKind(err error) string {
	var mismatch peer.MisfitError
	switch {
	case errors.As(err, &mismatch):
		return string(mismatch.In)
	case errors.Is(err, errClusterUnknown):
		return outageUndecided
	case errors.Is(err, host.ErrName):
		return outageUnresolved
	case errors.Is(err, errUndecodable):
		return outageUndecodable
	}
	return outageLost
}

// logOutages logs the outages that links report, until the router stops. started is when the gateway started.
func logOutages(router *Router, started time.Time) {
	lastLogged := map[string]outage{}
	for o := range router.outages {
		set := router.Views.Load()
		node := shard.SlotOf(set.Topology.Slots, o.node)
		expected := node == shard.NoNode || (!isMismatch(o) && IsStandby(set, node))

		if !expected && shouldLog(o, lastLogged[o.node], started) {
			router.log.Warn("no connection to a node; retrying", "peer", o.node, "error", o.err)
			lastLogged[o.node] = o
		}
	}
}

// shouldLog reports whether to log an outage, given the last one logged for its node. Losing a node breaks all its
// links and fails every dial after that, often with different errors, but should produce only one log line.
func shouldLog(o, last outage, started time.Time) bool {
	sinceLast := o.at.Sub(last.at)
	uptime := o.at.Sub(started)

	switch {
	case sinceLast <= minLogInterval:
		return false
	case o.kind == outageUndecided && uptime <= majorityTimeout, o.kind == outageUnresolved && uptime <= resolveGrace:
		return false // these two kinds of outage are normal during start-up
	case o.kind != last.kind || o.lifetime > stableAfter:
		return true // the cause has changed, or the node had recovered
	}

	return isMismatch(o) && sinceLast > mismatchLogInterval
}

// isMismatch reports whether an outage is a rejected handshake.
func isMismatch(o outage) bool {
	switch o.kind {
	case outageLost, outageUndecided, outageUnresolved, outageUndecodable:
		return false
	}
	return true
}
