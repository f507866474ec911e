package admin

import (
	"fmt"
	"slices"

	"tandem/internal/shell"
	"tandem/wire/api"
	"tandem/wire/textapi"
)

// listConstraints is the text command that lists the unique constraints.
const listConstraints = "UNIQUE LIST"

// overviewConstraints returns the state of the constraints for an overview.
func overviewConstraints(reports []nodeReport, shards []api.ShardOverview) (all []api.ConstraintStatus) {
	var lists []textapi.UniqueList
	for _, r := range reports {
		lists = append(lists, r.Unique)
	}

	var users uint64
	for _, s := range shards {
		users += s.Users
	}

	for _, c := range latestList(lists).Constraints {
		status := describeConstraint(mergeWalks(c, lists), len(shards), users)
		status.Examples = nil
		all = append(all, status)
	}

	return all
}

// constraintFindings reports the constraints that need an operator, and those that a loss has put in doubt.
func constraintFindings(all []api.ConstraintStatus) (findings []api.Finding) {
	for _, c := range all {
		what := "the unique constraint on " + c.Field + " is not verified"
		if c.AfterLoss {
			what += " after a loss of writes"
		}

		switch {
		case c.State == api.ConstraintConflicts:
			findings = append(findings, degraded(
				fmt.Sprintf("%s: users share a value, or have one that it does not allow (conflicts: %d)", what, c.Conflicts),
				"run `tandem index create "+shell.Word(c.Field)+" --unique` to list them, change or delete them, "+
					"and run it again; new duplicates are already refused"))
		case c.AfterLoss:
			findings = append(findings, degraded(
				fmt.Sprintf("%s: its reservations are being rebuilt and checked (%d %%)", what, int(100*c.Done)),
				"wait; the check ends by itself once all shards are served"))
		}
	}

	return findings
}

// latestList returns the most recent of the nodes' lists. The empty one of a silent node comes last.
func latestList(lists []textapi.UniqueList) (latest textapi.UniqueList) {
	for _, list := range lists {
		if latest.Constraints == nil || list.Revision > latest.Revision {
			latest = list
		}
	}

	return latest
}

// mergeWalks returns a constraint with what all nodes know of its current check: the shards that none of them has seen
// confirmed, and at most one walk for each of those.
func mergeWalks(c textapi.Constraint, lists []textapi.UniqueList) textapi.Constraint {
	c.Waiting = append([]int{}, c.Waiting...)
	walks := map[int]textapi.Walk{} // by shard

	for _, list := range lists {
		for _, other := range list.Constraints {
			if other.Field != c.Field || other.Since != c.Since {
				continue
			}

			c.Waiting = slices.DeleteFunc(c.Waiting, func(s int) bool { return !slices.Contains(other.Waiting, s) })
			for _, w := range other.Walks {
				if known, ok := walks[w.Shard]; !ok || known.Done { // after a change of leader, the new walk counts
					walks[w.Shard] = w
				}
			}
		}
	}

	c.Walks = nil
	for _, s := range c.Waiting {
		if w, ok := walks[s]; ok {
			c.Walks = append(c.Walks, w)
		}
	}

	return c
}

// describeConstraint sums up the result of mergeWalks. Every shard has the same weight in the progress, because a
// confirmed shard no longer reports its walk.
func describeConstraint(c textapi.Constraint, shards int, users uint64) api.ConstraintStatus {
	status := api.ConstraintStatus{Field: c.Field, State: c.State, AfterLoss: c.AfterLoss, Users: users,
		Waiting: c.Waiting, Examples: []api.Conflict{}}
	finished := float64(shards - len(c.Waiting))
	blocked := 0 // shards that only a repeated check can confirm

	for _, w := range c.Walks {
		status.Conflicts += w.Conflicts
		for _, e := range w.Examples {
			status.Examples = append(status.Examples, api.Conflict{ID: e.ID, Holders: append([]string{}, e.Holders...)})
		}

		switch {
		case w.Error != "":
			status.Error = fmt.Sprintf("shard %d: %s", w.Shard, w.Error)
		case !w.Done:
			finished += min(1, float64(w.Walked)/float64(max(1, w.Users)))
		case w.Conflicts > 0:
			blocked++
			finished++
		default:
			finished++
		}
	}

	if blocked > 0 && blocked == len(c.Waiting) {
		status.State = api.ConstraintConflicts
	}
	status.Done = finished / float64(shards)
	status.Walked = uint64(status.Done * float64(users))

	return status
}
