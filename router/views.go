package router

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"tandem/shard"
	"tandem/wire"
)

// errInvalidViews marks views that do not fit the cluster's layout.
var errInvalidViews = errors.New("received invalid views (the leader and backup of each shard)")

// ViewSet is an immutable snapshot of what the gateway knows about the cluster that it serves.
type ViewSet struct {
	Views   []shard.View // by shard
	Heard   bool         // whether a node has reported views; until then, Views are those of a new cluster
	History []ViewChange // the view changes since the first report, oldest first

	Constraints shard.Constraints // the latest that a node has reported
	Indexed     Indexed           // the latest that a node has reported
	Auth        shard.Auth        // the latest that a node has reported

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

	Changed chan struct{} // closed when a set with other Views, Topology, Auth, Cluster or Reported has been published
}

// Indexed lists a cluster's field indexes. It is only a hint: a replica that lacks one says so, and the query scans.
type Indexed struct {
	Revision uint64   // the list with the highest one is the latest
	Names    []string // such as attributes.plan
}

// NewViews returns a value for Router.Views that starts with the given set.
func NewViews(set ViewSet) *atomic.Pointer[ViewSet] {
	views := &atomic.Pointer[ViewSet]{}
	views.Store(&set)
	return views
}

// RecoveredIn returns the epoch of the latest recovery that the served cluster has gone through, or 0.
func RecoveredIn(set *ViewSet) uint64 { return set.recovered }

// CurrentViews returns the latest view set.
func CurrentViews(views *atomic.Pointer[ViewSet]) ViewSet { return *views.Load() }

// publishViews replaces the view set, and then wakes the goroutines that wait on the old set's Changed channel. A set
// that need wake nobody is simply stored in Router.Views.
func publishViews(router *Router, set ViewSet) {
	set.Changed = make(chan struct{})
	old := router.Views.Swap(&set)
	close(old.Changed)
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
	set.Auth = shard.LaterAuth(set.Auth, report.auth)
	set.History = extendHistory(old.History, changes)
	if len(changed) > 0 || !old.Heard || set.Auth != old.Auth {
		publishViews(router, set)
	} else {
		router.Views.Store(&set)
	}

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
		// Until the nodes change, a shard stays on its first pair of nodes.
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

		if len(changed) == 0 { // the old views are shared, and must not change
			views = slices.Clone(old)
		}
		views[s] = shard.View{Epoch: v.Epoch, Leader: int(v.Leader), Backup: int(v.Backup), InSync: v.InSync}
		changed = append(changed, s)
	}
	return views, changed, nil
}
