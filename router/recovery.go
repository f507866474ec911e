package router

import (
	"slices"

	"tandem/shard"
	"tandem/wire"
)

// supersedes reports whether views come from a recovered cluster, and from a later state than all that the router has
// merged. The revisions of that state count even if they are lower than the known ones: "node recover" continues the
// epochs, but cannot continue a revision that began after its copies were made.
func supersedes(reported []wire.View, set *ViewSet) bool {
	return slices.EqualFunc(reported, set.Views, func(v wire.View, known shard.View) bool {
		return shard.FollowsRecovery(v.Epoch) && v.Epoch > known.Epoch
	})
}

// undoesTopology reports whether a report of views shows that a recovery has undone changes of the nodes.
func undoesTopology(report *viewReport, set *ViewSet) bool {
	hasOlderTopology := report.incarnation == set.Cluster && report.revision < set.Topology.Revision

	// A node that merely lags behind a roster from a handshake looks the same. So that it cannot make the router
	// start over again and again, each such report must have a higher epoch than the last.
	return hasOlderTopology && supersedes(report.views, set) && report.views[0].Epoch > set.forgotAt
}

// withoutTopology returns the set with which a router starts over after undoesTopology. It needs new links, because the
// nodes did not check --nodes in the handshakes that had a roster.
func withoutTopology(router *Router, old *ViewSet, report *viewReport) ViewSet {
	router.log.Warn("a recovery has undone changes of the nodes; returning to the configured ones", "peer", report.node)

	set := unheardSet(router, old.Cluster)
	set.forgotAt = report.views[0].Epoch
	set.Late = old.Late
	set.Private = old.Private
	set.Auth = old.Auth
	set.recovered = old.recovered

	return set
}
