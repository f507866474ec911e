package admin

import (
	"fmt"
	"time"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/views"
	"tandem/wire/textapi"
)

// noConstraintsYet is the error for creating a constraint while the cluster's protocol version is too old.
const noConstraintsYet = "unique constraints need protocol 5, which becomes active ten minutes after the last node " +
	"was upgraded or started"

func handleUniqueList(wiring *bus.Wiring, _ []string) any {
	report := bus.InspectViews(&wiring.Peers)
	if !report.Learnt {
		return ErrorResponse{notLearnt, "a retry on another node"}
	}

	all := &report.State.Constraints
	list := textapi.UniqueList{Revision: all.Revision, Constraints: []textapi.Constraint{}}
	if report.State.Version < shard.UniqueSince {
		list.Unsupported = noConstraintsYet
	}

	for _, c := range all.List {
		entry := textapi.Constraint{Field: c.Field, State: shard.ConstraintStateNames[c.State], Since: c.Since,
			AfterLoss: c.AfterLoss, Waiting: append([]int{}, c.Waiting...), Walks: []textapi.Walk{}}
		for _, w := range *wiring.Walks.Load() {
			if w.Field == c.Field && w.Since == c.Since && c.State != shard.Verified {
				entry.Walks = append(entry.Walks, w.Walk)
			}
		}
		list.Constraints = append(list.Constraints, entry)
	}

	return list
}

// constraintChanger is like indexChanger, for a unique constraint. Creating one that is not verified repeats its check.
func constraintChanger(create bool) func(*bus.Wiring, []string) any {
	return func(wiring *bus.Wiring, args []string) any {
		field := args[0]
		if err := shard.CheckField(field); err != nil {
			return textapi.IndexResult{Code: textapi.Invalid, Error: err.Error()}
		}

		first := bus.InspectViews(&wiring.Peers)
		before := &first.State.Constraints
		switch {
		case !first.Learnt || first.Lead == 0 || bus.Drained(&wiring.Node):
			return textapi.IndexResult{Code: textapi.Unavailable,
				Error: wiring.Config.Name + " is not in contact with a majority of the nodes"}
		case !create && first.State.Version < shard.UniqueSince:
			return textapi.IndexResult{}
		case first.State.Version < shard.UniqueSince:
			return textapi.IndexResult{Code: textapi.Refused, Error: noConstraintsYet}
		}

		for deadline := time.Now().Add(textapi.ChangeTimeout); time.Now().Before(deadline); time.Sleep(proposeEvery) {
			all := &wiring.State.Load().Constraints
			c := shard.ConstraintOn(all, field)
			begun := c.State != shard.Checking || c.Since > before.Revision

			switch {
			case all.Revision > before.Revision && isEnabled(c) == create && begun:
				return textapi.IndexResult{Revision: all.Revision, Changed: isEnabled(shard.ConstraintOn(before, field)) != create}
			case create && c.State == 0 && len(all.List) == shard.MaxConstraints:
				return textapi.IndexResult{Code: textapi.Refused,
					Error: fmt.Sprintf("at most %d fields can be unique; drop a constraint first", shard.MaxConstraints)}
			case create:
				bus.Offer(wiring.Views.Entries, views.CreateEntry(all.Revision, field))
			default:
				bus.Offer(wiring.Views.Entries, views.DropEntry(all.Revision, field))
			}
		}

		return textapi.IndexResult{Code: textapi.Uncertain, Error: notAgreed()}
	}
}

func isEnabled(c shard.Constraint) bool {
	return c.State == shard.Checking || c.State == shard.Verified
}
