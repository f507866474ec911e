package sim

import (
	"slices"

	"tandem/shard"
	"tandem/shard/views"
)

var simOptions = []string{"", shard.IgnoreCase, shard.PerGroup, shard.IgnoreCase + shard.PerGroup}

// simAccented has two handles that differ in case and in composition.
var simAccented = []string{"é", "E\u0301"}

// constraintNames returns the names of all constraints that a run can have.
func (w *simWorld) constraintNames() (names []string) {
	if !w.plan.unique.options {
		return w.uniqueFields()
	}

	for _, field := range w.uniqueFields() {
		for _, options := range simOptions {
			names = append(names, field+options)
		}
	}

	return names
}

// drawConstraint returns the name of the constraint on a field that the operator attends to next.
func (w *simWorld) drawConstraint(all *shard.Constraints, field string) (name string) {
	if !w.plan.unique.options {
		return field
	}

	var live []string
	for _, c := range all.List {
		if shard.FieldOf(c.Field) == shard.FieldOf(field) && c.State != shard.Dropping {
			live = append(live, c.Field)
		}
	}
	keeps := w.loadEnded || w.plan.single || w.chance(70) // the latency bound needs stable constraints
	if len(live) > 0 && keeps {
		return live[len(live)-1]
	}

	name = field + simOptions[w.rng.IntN(len(simOptions))]
	if i := slices.Index(live, name); i >= 0 && i < len(live)-1 {
		w.counters["unique: a change of options is abandoned"]++
		w.proposeEntry(1, views.CreateEntry(all.Revision, name))
	}

	return name
}

// checkProtection checks that a field keeps a verified constraint, unless writes are lost or the operator drops it.
func (w *simWorld) checkProtection(before, after []shard.Constraint) {
	for _, was := range before {
		heir := slices.IndexFunc(after, func(c shard.Constraint) bool {
			return shard.FieldOf(c.Field) == shard.FieldOf(was.Field) && (c.State == shard.Verified || c.AfterLoss)
		})

		switch {
		case was.State != shard.Verified || w.plan.unique.drops > 0 || w.plan.command != "":
		case heir < 0:
			w.fail("R89: the verified constraint %s has no successor among %+v", was.Field, after)
		case after[heir].Field != was.Field:
			w.counters["unique: options are changed"]++
		}
	}
}

// writtenValues returns the values that a write may have given its user under a constraint. With groups or edits, an update can
// gain a value of which it has only a part.
func writtenValues(t simTimeline, op *simOp, name string) (values []string) {
	c := &op.change
	if c.Op != shard.Update || c.Edits == nil && !shard.HasOption(name, shard.PerGroup) {
		return valuesOf(name, shard.Record{Email: c.Email, Group: c.Group, Attributes: c.Attributes})
	}

	for _, state := range t[op.shard].during(op.invoked, op.respondedAt) {
		if user, exists := state[c.ID]; exists {
			values = append(values, valuesOf(name, afterChange(c, user))...)
		}
	}

	return values
}
