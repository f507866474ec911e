package admin

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"time"

	"tandem/gateway/api"
	"tandem/shard"
	"tandem/shard/spare"
	"tandem/wire/textapi"
)

// spareStores returns the stores on the nodes' disks that are not members.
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

// describeSpares adds the copies in spare stores to a verdict.
func describeSpares(survey CopySurvey, all *spare.Survey, v LossReport, choice spare.Choice) LossReport {
	v.choice = choice

	for i, store := range all.Stores {
		c := store.Copies[v.Shard]
		if c.Health == shard.CopyIntact && c.At.LSN == 0 && c.Suffix.LSN == 0 {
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

		givenUp := c.Health == shard.CopyUnknown || (isBest && choice.Obstacle != "")
		if givenUp && !slices.Contains(v.Absent, described.Node) {
			v.Absent = append(v.Absent, described.Node)
		}
	}

	return v
}

// whyNotYet says why a request must not revive a store, or returns "". Each revival was judged as the only one.
func whyNotYet(survey CopySurvey, store *spare.Store, all, requested []LossReport,
	revivals map[*spare.Store]textapi.ChangeResult) string {
	if time.Since(survey.start) > changeWindow {
		return outOfTime
	}
	if len(revivals) > 0 {
		return "another store returns first"
	}

	for _, v := range all {
		accepted := slices.ContainsFunc(requested, func(r LossReport) bool {
			return r.Shard == v.Shard && (r.Accepted || r.Acceptable && v.choice.Displaces)
		})
		if v.choice.Best == store && (v.choice.PromoteFirst || v.choice.Displaces) && !accepted {
			return fmt.Sprintf("its store would also lead shard %d, so accept both losses in one command", v.Shard)
		}
	}

	return ""
}

func reviveCommand(v LossReport) string {
	name := path.Base(v.choice.Best.Path)
	if v.choice.Best.Running {
		name = "."
	}

	return fmt.Sprintf("REVIVE %d %s", v.choice.Member, name)
}

// exportAdvice says how to save the users of a best copy that cannot lead. store is its path, quoted for a shell.
func exportAdvice(v LossReport, store string) string {
	export := "run `tandem-node export --shards " + theShards + " " + store + " FILE`"
	if v.choice.Best.Running {
		export = "stop it, " + export + ", keep that directory, and give the node an empty one unless it was drained"
	}

	return fmt.Sprintf("the best copy is in a store of %s that cannot return, because %s: %s. Once the shards are "+
		"served, `tandem import FILE --on-conflict skip` brings the missing users back. After the export, ",
		v.best.Node, v.choice.Obstacle, export)
}
