package admin

import (
	"slices"

	"tandem/shard/readiness"
	"tandem/wire/api"
	"tandem/wire/textapi"
)

// noRecoveredAdvice is for stores that a recovery has left out, while the recovered nodes do not run. These stores may
// then have the only copies.
const noRecoveredAdvice = "keep every data directory, and start the nodes that were recovered. If those are gone for " +
	"good, or were only a rehearsal on copies, " + recoverAdvice + ". That needs --allow-loss, to give up the writes " +
	"of the recovered cluster"

// isLeftOut reports whether a node needs a new store since a recovery (rule R99). A node without a Raft leader may not
// know that another one has got its store meanwhile.
func isLeftOut(name string, reports []nodeReport) bool {
	return slices.ContainsFunc(reports, func(r nodeReport) bool {
		isInformed := textapi.RaftLeader(&r.Status) != "" || r.Status.Node == name
		return isInformed && slices.Contains(r.Status.LeftOut, name)
	})
}

// needsEmptyStore reports whether a node was left out, and is not joining with a new store yet.
func needsEmptyStore(n api.NodeOverview) bool {
	return n.LeftOut && (n.State == stateDead || n.Cause == readiness.CauseReplaced)
}

// leftOutAction returns the advice for a node that needs an empty store. down says whether any shard is unserved.
func leftOutAction(n api.NodeOverview, down bool) string {
	switch {
	case down && n.Forked:
		return bestCopyAdvice
	case down:
		return "a recovery has left " + n.Name + " out; keep any directory that it has, and " + bestCopyAdvice
	case n.Forked:
		return "stop " + n.Name + ", move its data directory away, and start it with an empty one. Then bring the lost " +
			"users back with `tandem-node export DIR FILE` and " + importCommand
	}

	start := "start"
	if n.State != stateDead {
		start = "stop it, and start"
	}

	return "a recovery has left " + n.Name + " out, so " + start + " it with an empty directory. Keep any former one " +
		"elsewhere: `tandem-node export DIR FILE` reads its users. If that recovery was a rehearsal, stop its " +
		"copies first"
}
