package router

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"tandem/gateway/api"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/proc"
)

// errViews is the class of a frame of views that cannot be those of this cluster.
var errViews = errors.New("impossible views")

// viewReport is what a node says the views are.
type viewReport struct {
	by          string
	incarnation [16]byte // of its cluster
	views       []wire.View
}

// ViewChange is a change of a shard's view, as the gateway has learnt it.
type ViewChange struct {
	At     time.Time
	Shard  int
	Change shard.ViewChange
	View   shard.View // after it
}

// changesWithin is the time within which changes of the same kind are one group.
const changesWithin = 500 * time.Millisecond

// historyMost is how many changes are remembered.
const historyMost = 500

// ViewSet is the views by shard as they are known, of the cluster that is served, and a channel that is closed as soon
// as there is another view set. The slice itself never changes.
type ViewSet struct {
	Views    []shard.View
	Cluster  [16]byte     // its incarnation; zero while none is chosen
	Late     bool         // the nodes that can be reached have had the time to say of which they are
	Reported string       // of which cluster each node says that it is, for people
	History  []ViewChange // the newest last; those that were there when the cluster was first heard are none
	Heard    bool         // the views were learnt from a node
	Changed  chan struct{}
}

// CurrentViews returns the view set in its cell: a channel of one element, which a reader takes out and puts back.
func CurrentViews(cell chan ViewSet) ViewSet {
	set := <-cell
	cell <- set
	return set
}

// refreshViews returns the view set as it is now, without a look at the cell if it has not changed.
func refreshViews(cell chan ViewSet, set ViewSet) ViewSet {
	select {
	case <-set.Changed:
		set = <-cell
		cell <- set
	default:
	}
	return set
}

// mergeReports is the loop that takes in what the nodes report, changes the cluster and the view set in the cell, and
// nudges the connections to the nodes concerned (rule R19). Views of any other cluster are left out.
func mergeReports(router *Router) {
	logged, waited := time.Time{}, time.NewTimer(chooseClusterAfter)
	by, late, unlogged := make([][16]byte, len(router.Members)), false, unloggedChanges{}
	for {
		var report viewReport
		select {
		case report = <-router.viewReports:
		case s := <-router.clusterReports:
			by[s.node] = s.incarnation
			if updateCluster(router, by, late) {
				nudge(slices.Concat(router.Links...))
			}
			s.done <- struct{}{}
			continue
		case <-unlogged.due:
			logChanges(router, unlogged.changes)
			unlogged = unloggedChanges{}
			continue
		case <-waited.C:
			if late = true; updateCluster(router, by, late) {
				nudge(slices.Concat(router.Links...))
			}
			continue
		}
		old := <-router.Views
		if report.incarnation != old.Cluster || report.incarnation == [16]byte{} {
			router.Views <- old
			continue
		}
		views, changed, err := mergeViews(router.Layout, old.Views, report.views)
		set := old
		if len(changed) > 0 {
			set.Views, set.Changed = views, make(chan struct{})
		}
		if old.Heard {
			set.History = addChanges(router.Layout, old, views, changed)
		}
		set.Heard = old.Heard || err == nil
		router.Views <- set
		if len(changed) > 0 {
			close(old.Changed) // after the new ones are there: who waits looks at once
		}
		if err != nil && time.Since(logged) > logInterval {
			logged = time.Now()
			router.log.Warn("a node's views are left out", "peer", report.by, "error", err)
		}
		unlogged = countChanges(router, unlogged, set.History[max(0, len(set.History)-len(changed)):])
		concerned := make([]bool, router.Layout.Nodes)
		for _, s := range changed {
			concerned[views[s].Leader], concerned[views[s].Backup] = true, true
		}
		for node, is := range concerned {
			if is {
				nudge(router.Links[node])
			}
		}
	}
}

// addChanges returns the history of a view set with the changes to these views behind it, and without the oldest ones.
func addChanges(l shard.Layout, old ViewSet, views []shard.View, changed []int) []ViewChange {
	if len(changed) == 0 {
		return old.History
	}
	now, forget := time.Now(), max(0, len(old.History)+len(changed)-historyMost)
	history := slices.Clone(old.History[min(forget, len(old.History)):])
	for _, s := range changed {
		history = append(history, ViewChange{now, s, shard.ChangeOf(l, s, old.Views[s], views[s]), views[s]})
	}
	return history
}

// unloggedChanges are changes of views that wait for more of their kind: shards are handed back one by one, and an
// operator wants one line for that.
type unloggedChanges struct {
	changes []ViewChange
	due     <-chan time.Time // nil while there are none
}

// countChanges counts changes of views by what changed, and adds them to those that are to be logged.
func countChanges(router *Router, u unloggedChanges, changes []ViewChange) unloggedChanges {
	for _, c := range changes {
		router.metrics.ViewChanges.WithLabelValues(shard.ChangeNames[c.Change]).Inc()
	}
	if u.changes = append(u.changes, changes...); u.due == nil && len(changes) > 0 {
		u.due = time.After(changesWithin)
	}
	return u
}

// logChanges writes a line for each kind of change and pair of nodes, the oldest first.
func logChanges(router *Router, changes []ViewChange) {
	for _, c := range slices.Backward(GroupChanges(router.Members, changes)) {
		slices.Sort(c.Shards)
		router.log.Info("the views of shards have changed", "reason", c.Reason, "leader", c.Leader, "backup", c.Backup,
			"shards", slices.Compact(c.Shards), "at", c.At)
	}
}

// nudge has connections look at once whether they work, or be dialled.
func nudge(links []*Link) {
	for _, link := range links {
		select {
		case link.Nudge <- struct{}{}:
		default: // it has one to come
		}
	}
}

// mergeViews returns the views with those that have a higher epoch in what a node says, and which shards they are of.
// Nodes learn of changes at different times, so what is older is no fault. Error: errViews; then nothing has changed.
func mergeViews(l shard.Layout, old []shard.View, news []wire.View) (views []shard.View, changed []int, err error) {
	if len(news) != l.Shards {
		return old, nil, fmt.Errorf("%w: expected those of %d shards, found %d", errViews, l.Shards, len(news))
	}
	views = old
	for s, v := range news {
		first, second := shard.Pair(l, s)
		straight := v.Leader == uint64(first) && v.Backup == uint64(second)
		if swapped := v.Leader == uint64(second) && v.Backup == uint64(first); !straight && !swapped {
			return old, nil, fmt.Errorf("%w: shard %d: expected nodes %d and %d, found %d and %d", errViews, s, first,
				second, v.Leader, v.Backup)
		}
		if v.Epoch <= old[s].Epoch {
			continue
		}
		if len(changed) == 0 {
			views = slices.Clone(old)
		}
		views[s] = shard.View{Epoch: v.Epoch, Leader: int(v.Leader), Backup: int(v.Backup), InSync: v.InSync}
		changed = append(changed, s)
	}
	return views, changed, nil
}

// GroupChanges makes one change of those that are of the same kind, nodes and time. The newest comes first.
func GroupChanges(members []proc.Member, history []ViewChange) []api.ViewChanges {
	groups := []api.ViewChanges{}
	for _, c := range slices.Backward(history) {
		one := api.ViewChanges{At: c.At, Reason: shard.ChangeNames[c.Change], Shards: []int{c.Shard}, Leader: members[c.View.Leader].Name,
			Backup: members[c.View.Backup].Name}
		at := slices.IndexFunc(groups, func(o api.ViewChanges) bool {
			return o.Reason == one.Reason && o.Leader == one.Leader && o.Backup == one.Backup && o.At.Sub(one.At) < changesWithin
		})
		if at >= 0 {
			groups[at].Shards = append(groups[at].Shards, c.Shard)
		} else {
			groups = append(groups, one)
		}
	}
	return groups
}
