package router

import (
	"slices"
	"time"

	"tandem/shard"
	"tandem/wire/api"
)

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
			samePair := g.Leader == c.Leader && g.Backup == c.Backup
			return g.Reason == reason && samePair && g.At.Sub(c.At) < groupWindow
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
