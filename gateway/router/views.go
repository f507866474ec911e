package router

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"tandem/gateway/api"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/peer"
)

// errInvalidViews marks views that do not fit the cluster's layout.
var errInvalidViews = errors.New("received invalid views (the leader and backup of each shard)")

// ViewSet is an immutable snapshot of what the gateway knows about the cluster that it serves.
type ViewSet struct {
	Views   []shard.View // by shard
	Heard   bool         // whether a node has reported views; until then, Views are those of a new cluster
	History []ViewChange // the view changes since the first report, oldest first

	Constraints shard.Constraints // the latest that a node has reported
	Indexed     Indexed           // likewise

	// Private is at least as recent as every response that was delivered before this set was loaded (rule R86). So load
	// the set after reading the users that it is meant for.
	Private shard.Private

	// Topology lists the nodes and the placement of the shards. It is derived from --nodes until a node reports a
	// higher revision, so it is never empty.
	Topology   shard.Topology
	rosterOnly bool   // Topology.Roster came from a handshake, and the rest of that revision has not arrived
	forgotAt   uint64 // the epoch of shard 0 in the last report that undid the topology; see withoutTopology
	recovered  uint64 // the latest shard.Greeting.Recovered of the cluster's nodes

	// Nodes has an element for every possible node number. For a moment, Views can still name a number that is no
	// longer in use, because a node sends its topology before its views.
	Nodes []Node

	// Removed has the last nodes that the gateway has seen leave, oldest first. They may still run, and have copies.
	Removed []shard.Slot

	Cluster  [16]byte // the incarnation (UUID) of the served cluster; zero until one is chosen
	Reported string   // the incarnation that each node reported, as text for logs and errors
	Late     bool     // majorityTimeout has passed, so the gateway no longer waits for a majority of the nodes

	Changed chan struct{} // closed when a set with different Views, Topology, Cluster or Reported has been published
}

// Indexed lists a cluster's field indexes. It is only a hint: a replica that lacks one says so, and the query scans.
type Indexed struct {
	Revision uint64
	Names    []string
}

// viewReport passes the views or the topology that a node has sent from its link to mergeReports.
type viewReport struct {
	node        string
	incarnation [16]byte
	recovered   uint64
	views       []wire.View
	constraints shard.Constraints
	indexed     Indexed
	topology    *wire.Message // a wire.Cluster frame; nil in a report of views
	revision    uint64        // that of the last topology on the same connection, to which the views belong

	private shard.Private
	adopted chan struct{} // set in a report of private attributes, and closed once they are published
}

// NewViews returns a value for Router.Views that starts with the given set.
func NewViews(set ViewSet) *atomic.Pointer[ViewSet] {
	views := &atomic.Pointer[ViewSet]{}
	views.Store(&set)
	return views
}

// CurrentViews returns the latest view set.
func CurrentViews(views *atomic.Pointer[ViewSet]) ViewSet { return *views.Load() }

// publishViews replaces the view set. If changed is true, it then wakes the goroutines that wait on the old set's
// Changed channel.
func publishViews(router *Router, set ViewSet, changed bool) {
	if changed {
		set.Changed = make(chan struct{})
	}

	old := router.Views.Swap(&set)
	if changed {
		close(old.Changed)
	}
}

// mergeReports is the loop that merges the incarnations, topologies and views that nodes report into the ViewSet. It
// takes ownership of running, the number of running links by node name (see publishNodes).
func mergeReports(router *Router, running map[string]int) {
	handshakes := map[string]clusterReport{}
	majorityTimer := time.NewTimer(majorityTimeout)
	late := false

	// A recovered node takes back its shards one by one. Collect view changes briefly, so that similar changes can be
	// logged in one line.
	var unlogged []ViewChange
	var logDue <-chan time.Time // nil while unlogged is empty
	var lastWarning time.Time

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
			case report.adopted != nil:
				if set := *old; report.incarnation == set.Cluster && report.private.Revision > set.Private.Revision {
					set.Private = report.private
					publishViews(router, set, false)
				}
				close(report.adopted)
			case report.recovered < old.recovered:
				continue // its link is being retired
			case undoesTopology(&report, old):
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

		// Forget the handshakes of nodes that have left. They must not count in chooseCluster, not even for a later
		// node of the same name.
		topology := &router.Views.Load().Topology
		maps.DeleteFunc(handshakes, func(name string, _ clusterReport) bool {
			return shard.SlotOf(topology.Slots, name) == shard.NoNode
		})
		logNodes(router, &old.Topology, topology)
	}
}

// updateViews publishes the reported views that are newer than the known ones, and returns the entries that it added to
// the history. Reports from other clusters are ignored.
//
// It also makes the links to the leaders and backups of the new views ping or dial immediately, so that retries find a
// working connection (rule R19).
func updateViews(router *Router, report viewReport) ([]ViewChange, error) {
	old := router.Views.Load()
	if report.incarnation != old.Cluster || report.incarnation == noCluster {
		return nil, nil
	}

	views, changed, err := mergeViews(router.Layout, old, report.views)
	if err != nil {
		return nil, err
	}

	var changes []ViewChange
	if old.Heard { // skip the first report, whose changes happened before this gateway connected
		now := time.Now()
		for _, s := range changed {
			v := views[s]
			change := shard.ChangeToward(old.Topology.Targets[s][0], old.Views[s], v)
			router.metrics.ViewChanged(shard.ViewChangeNames[change]) // before any request can use the view
			changes = append(changes, ViewChange{At: now, Shard: s, Change: change,
				Leader: old.Nodes[v.Leader].Name, Backup: old.Nodes[v.Backup].Name})
		}
	}

	set := *old
	set.Views = views
	set.Heard = true
	if report.constraints.Revision > set.Constraints.Revision || supersedes(report.views, old) {
		set.Constraints = report.constraints
	}
	if report.indexed.Revision > set.Indexed.Revision || supersedes(report.views, old) {
		set.Indexed = report.indexed
	}
	set.History = extendHistory(old.History, changes)
	publishViews(router, set, len(changed) > 0 || !old.Heard)

	var involved [shard.MaxNodes]bool
	for _, s := range changed {
		involved[views[s].Leader] = true
		involved[views[s].Backup] = true
	}
	for node := range involved {
		if involved[node] {
			nudge(set.Nodes[node].Links)
		}
	}

	return changes, nil
}

// mergeViews merges reported into the views of set, keeping the view with the higher epoch for each shard. It returns
// the result and the shards that changed; if none changed, or on an error, the result is set.Views itself. A reported
// view that is older than the known one is not an error, because nodes learn of changes at different times.
func mergeViews(l shard.Layout, set *ViewSet, reported []wire.View) (views []shard.View, changed []int, err error) {
	old := set.Views
	if len(reported) != l.Shards {
		return old, nil, fmt.Errorf("%w: expected %d shards, found %d", errInvalidViews, l.Shards, len(reported))
	}

	// Once nodes have been added or removed, --nodes need not list the cluster's original nodes. The initial views,
	// which are derived from --nodes, are then only guesses, so the first report replaces them even if the epochs are
	// equal.
	resized := set.Topology.Revision > 0
	guessed := resized && !set.Heard
	slots := set.Topology.Slots

	views = old
	for s, v := range reported {
		first, second := shard.Pair(l, s)
		straight := v.Leader == uint64(first) && v.Backup == uint64(second)
		swapped := v.Leader == uint64(second) && v.Backup == uint64(first)
		if !resized && !straight && !swapped {
			return old, nil, fmt.Errorf("%w: shard %d: expected nodes %d and %d as its replicas, found leader %d and backup %d",
				errInvalidViews, s, first, second, v.Leader, v.Backup)
		}
		if v.Epoch <= old[s].Epoch && !guessed {
			continue // skip before validating, because an old view may name a node that has since left
		}

		leader, backup := shard.SlotAt(slots, int(v.Leader)), shard.SlotAt(slots, int(v.Backup))
		namesEmptySlot := leader.Status == shard.SlotEmpty || backup.Status == shard.SlotEmpty
		if resized && (v.Leader == v.Backup || namesEmptySlot) {
			return old, nil, fmt.Errorf("%w: shard %d: expected two of the cluster's nodes, found leader %d and backup %d",
				errInvalidViews, s, v.Leader, v.Backup)
		}

		if len(changed) == 0 {
			views = slices.Clone(old)
		}
		views[s] = shard.View{Epoch: v.Epoch, Leader: int(v.Leader), Backup: int(v.Backup), InSync: v.InSync}
		changed = append(changed, s)
	}
	return views, changed, nil
}

const (
	maxHistory  = 500                    // the number of view changes that the history keeps
	groupWindow = 500 * time.Millisecond // similar view changes within this time are shown as one group
)

// ViewChange records a change of one shard's view.
type ViewChange struct {
	At     time.Time // when the gateway learned of the change
	Shard  int
	Change shard.ViewChange

	// The nodes of the new view. They are kept by name, because a node's number can be reassigned to another node.
	Leader, Backup string
}

// extendHistory returns history followed by changes, dropping the oldest entries to stay within maxHistory. It does not
// modify its arguments.
func extendHistory(history, changes []ViewChange) []ViewChange {
	if len(changes) == 0 {
		return history
	}

	keep := min(len(history), max(0, maxHistory-len(changes)))
	return slices.Concat(history[len(history)-keep:], changes)
}

// GroupChanges combines changes that have the same reason, leader and backup and are close in time. It returns the
// newest group first.
func GroupChanges(history []ViewChange) []api.ViewChanges {
	groups := []api.ViewChanges{}
	for _, c := range slices.Backward(history) {
		reason := shard.ViewChangeNames[c.Change]
		i := slices.IndexFunc(groups, func(g api.ViewChanges) bool {
			return g.Reason == reason && g.Leader == c.Leader && g.Backup == c.Backup && g.At.Sub(c.At) < groupWindow
		})
		if i < 0 {
			i = len(groups)
			groups = append(groups, api.ViewChanges{At: c.At, Reason: reason, Leader: c.Leader, Backup: c.Backup})
		}
		groups[i].Shards = append(groups[i].Shards, c.Shard)
	}
	return groups
}

// logChanges logs one line for each group of changes, oldest first.
func logChanges(router *Router, changes []ViewChange) {
	for _, g := range slices.Backward(GroupChanges(changes)) {
		slices.Sort(g.Shards)
		router.log.Info("shard views changed", "reason", g.Reason, "leader", g.Leader, "backup", g.Backup,
			"shards", slices.Compact(g.Shards), "at", g.At)
	}
}
