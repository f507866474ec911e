package admin

import (
	"cmp"
	"slices"

	"tandem/shard"
	"tandem/shard/spare"
	"tandem/wire/api"
)

// spareStores returns the stores on the nodes' disks that are not members: those that were set aside, and those
// on which a node runs although the cluster has replaced them or left them out. It omits a store that does not report
// one copy for each shard.
func spareStores(survey CopySurvey, all *spare.Survey) (stores []spare.Store) {
	for node, r := range survey.reports {
		if r.LeftOut || !spare.IsMember(all, node, r.Member) {
			stores = append(stores, spare.Store{Node: node, Path: cmp.Or(r.Dir, "DIR"), Member: r.Member, Running: true,
				LeftOut: r.LeftOut, Copies: r.Copies.Copies})
		}
		for _, aside := range r.Stores {
			stores = append(stores, spare.Store{Node: node, Path: aside.Path, Member: aside.Member,
				LeftOut: aside.Recovered < survey.Latest.Recovered, Copies: aside.Copies})
		}
	}

	return slices.DeleteFunc(stores, func(store spare.Store) bool { return len(store.Copies) != len(all.Views) })
}

// describeSpares adds the copies in spare stores to a verdict, together with the choice that has compared them.
func describeSpares(survey CopySurvey, all *spare.Survey, v LossReport, choice spare.Choice) LossReport {
	v.choice = choice

	for i, store := range all.Stores {
		c := store.Copies[v.Shard]
		isEmpty := c.Health == shard.CopyIntact && c.At.LSN == 0 && c.Suffix.LSN == 0
		if isEmpty {
			continue
		}

		described := describeCopy(survey.reports[store.Node].route.Name, c)
		described.Store = store.Path
		at := slices.IndexFunc(v.Copies, func(c api.ShardCopy) bool { return c.Node == described.Node })
		if store.Running && at >= 0 { // it is what the node has instead of the member's copy
			described.Role = v.Copies[at].Role
			v.Copies[at] = described
		} else {
			v.Copies = append(v.Copies, described)
		}

		isBest := choice.Best == &all.Stores[i]
		if isBest {
			v.best = described
		}
		if isBest && choice.Remedy == spare.Revive {
			v.Keep = &described
		}

		// The remedy gives up a copy that could not be measured, or that is the best but cannot return. That needs force.
		givenUp := c.Health == shard.CopyUnknown || (isBest && choice.Obstacle != "")
		if givenUp && !slices.Contains(v.Absent, described.Node) {
			v.Absent = append(v.Absent, described.Node)
		}
	}

	return v
}
