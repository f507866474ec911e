package router

import (
	"cmp"
	"maps"
	"time"

	"tandem/shard"
	"tandem/wire"
	"tandem/wire/peer"
)

// viewReport passes what a node has sent from its link to mergeReports: views, a topology, or private attributes.
type viewReport struct {
	node        string   // the sender's name
	incarnation [16]byte // of the sender's cluster
	recovered   uint64   // the epoch of the latest recovery that the sender's state comes from, or 0

	// A report of views.
	views       []wire.View
	constraints shard.Constraints
	indexed     Indexed
	auth        shard.Auth
	revision    uint64 // that of the last topology on the same connection, to which the views belong

	// A report of a topology.
	topology *wire.Message // a wire.Cluster frame; nil in the other reports

	// A report of private attributes.
	private shard.Private
	adopted chan struct{} // closed once they are published; nil in the other reports
}

// mergeReports is the loop that merges the incarnations, topologies and views that nodes report into the ViewSet. It
// takes ownership of running, the number of running links by node name (see publishNodes).
func mergeReports(router *Router, running map[string]int) {
	handshakes := map[string]clusterReport{} // the last of each node, by name
	majorityTimer := time.NewTimer(majorityTimeout)
	late := false // majorityTimeout has passed

	// A recovered node takes back its shards one by one. Collect view changes briefly, so that similar changes can be
	// logged in one line.
	var unlogged []ViewChange
	var logDue <-chan time.Time // nil while unlogged is empty

	var lastWarning time.Time // about an invalid report

	for {
		old := router.Views.Load()

		select {
		case report := <-router.clusterReports:
			handshakes[report.node] = report
			if set := chooseCluster(router, handshakes, late); isChoiceChanged(old, &set) {
				publishNodes(router, set, running)
				announceCluster(router, old, handshakes)
			}
			report.done <- struct{}{}

		case <-majorityTimer.C:
			late = true
			publishNodes(router, chooseCluster(router, handshakes, late), running)
			announceCluster(router, old, handshakes)

		case <-router.stopping:
			stopLinks(router, running)
			close(router.outages)
			return

		case name := <-router.endedLinks:
			countEndedLink(running, name)
			if running[name] == 0 { // the node may already have new links under another number
				router.metrics.NodeLeft(name)
			}

		case report := <-router.viewReports:
			var changes []ViewChange
			var err error
			switch {
			case report.adopted != nil: // first, because its link waits even if the report is outdated
				publishPrivate(router, &report)
			case report.recovered < old.recovered:
				continue // it predates a recovery, and its link is being retired
			case undoesTopology(&report, old): // before merging the views, which refer to an earlier list of nodes
				clear(handshakes)
				publishNodes(router, withoutTopology(router, old, &report), running)
			case report.topology == nil:
				changes, err = updateViews(router, report)
			case isNewTopology(old, report.incarnation, report.topology):
				set := *old
				set.rosterOnly = false
				set.Topology, err = peer.TopologyOf(report.topology, router.Layout.Shards)
				if err = cmp.Or(err, checkRoster(set.Topology.Roster)); err == nil {
					publishNodes(router, set, running)
				}
			}
			if err != nil && time.Since(lastWarning) > minLogInterval {
				router.log.Warn("ignoring a node's views", "peer", report.node, "error", err)
				lastWarning = time.Now()
			}

			unlogged = append(unlogged, changes...)
			if logDue == nil && len(unlogged) > 0 {
				logDue = time.After(groupWindow)
			}

		case <-logDue:
			logChanges(router, unlogged)
			unlogged = nil
			logDue = nil
		}

		// Forget the handshakes of nodes that have left, so that none counts for a later node of the same name.
		topology := &router.Views.Load().Topology
		maps.DeleteFunc(handshakes, func(name string, _ clusterReport) bool {
			return shard.SlotOf(topology.Slots, name) == shard.NoNode
		})
		logNodes(router, &old.Topology, topology)
	}
}

// publishPrivate publishes the reported private attributes if they are newer than the known ones. In any case it then
// lets the link continue.
func publishPrivate(router *Router, report *viewReport) {
	old := router.Views.Load()
	if report.incarnation == old.Cluster && report.private.Revision > old.Private.Revision {
		set := *old
		set.Private = report.private
		router.Views.Store(&set)
	}
	close(report.adopted)
}
