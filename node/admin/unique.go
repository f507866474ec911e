package admin

import (
	"fmt"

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

// stepConstraint is the changeStep of a constraint. Creating one that is not verified repeats its check.
func stepConstraint(first, now *views.State, field string, create bool) (_ []byte, result *textapi.IndexResult) {
	before, all := &first.Constraints, &now.Constraints
	was, c := shard.ConstraintOn(before, field), shard.ConstraintOn(all, field)
	begun := c.State != shard.Checking || c.Since > before.Revision

	switch {
	case !create && first.Version < shard.UniqueSince:
		result = &textapi.IndexResult{}
	case first.Version < shard.UniqueSince:
		result = &textapi.IndexResult{Code: textapi.Refused, Error: noConstraintsYet}
	case all.Revision > before.Revision && isEnabled(c) == create && begun:
		result = &textapi.IndexResult{Revision: all.Revision, Changed: isEnabled(was) != create}
	case !create:
		return views.DropEntry(all.Revision, field), nil
	case c.State == 0 && len(all.List) == shard.MaxConstraints:
		result = &textapi.IndexResult{Code: textapi.Refused,
			Error: fmt.Sprintf("at most %d fields can be unique; drop a constraint first", shard.MaxConstraints)}
	}

	return views.CreateEntry(all.Revision, field), result
}

func isEnabled(c shard.Constraint) bool {
	return c.State == shard.Checking || c.State == shard.Verified
}
