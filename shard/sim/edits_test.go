package sim

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	slowtest "tandem/internal/slow"
	"tandem/shard"
	"tandem/shard/search"
)

// drawEdits gives most updates edits, and some updates and deletes a filter (rule R122). The balance stays near the
// filter's bound, and is sometimes a text.
func (w *simWorld) drawEdits(c *shard.Change) {
	if c.Op != shard.Replace && c.Op != shard.Create && w.chance(35) {
		c.If = []shard.Term{{Field: `"credits"`, Op: search.Greater, Value: fmt.Sprint(w.rng.IntN(3) - 1), Then: 1}}
	}
	if c.Op != shard.Update || w.chance(15) {
		return
	}

	c.Fields |= shard.HasAttributes
	c.Attributes = fmt.Sprintf(`{"last":%d}`, c.Group)
	if w.chance(5) {
		c.Attributes = `{"credits":"some"}`
		return
	}

	list, element := `"roles"`, `"`+string(rune('a'+w.rng.IntN(3)))+`"`
	if w.options.has(withUniqueArrays) {
		list, element = `"logins"`, `"`+simLogins[w.rng.IntN(len(simLogins))]+`"`
	}
	c.Edits = []shard.Edit{
		{Op: shard.Increment, Path: `"credits"`, Value: fmt.Sprint(w.rng.IntN(5) - 1)},
		{Op: shard.Remove + shard.EditOp(w.rng.IntN(2)), Path: list, Value: "[" + element + "]"},
	}[w.rng.IntN(2):]
}

// filterHolds evaluates the filter that drawEdits has given a change, if any.
func filterHolds(c *shard.Change, user shard.Record) bool {
	if c.If == nil {
		return true
	}
	members, _ := decodeJSON(user.Attributes).(map[string]any)
	credits, isNumber := members["credits"].(float64)
	bound, _ := strconv.ParseFloat(c.If[0].Value, 64)

	return isNumber && credits > bound
}

// afterEdits returns attributes after the edits that drawEdits has made, and whether their types suit those. It shares
// no code with package edit.
func afterEdits(edits []shard.Edit, attributes string) (_ string, suits bool) {
	if edits == nil {
		return attributes, true
	}

	members := mergePatch(decodeJSON(attributes), map[string]any{}).(map[string]any)
	for _, e := range edits {
		key, operand := strings.Trim(e.Path, `"`), decodeJSON(e.Value)
		number, isNumber := members[key].(float64)
		list, isList := members[key].([]any)

		switch isMissing := members[key] == nil; {
		case e.Op == shard.Increment && (isNumber || isMissing):
			members[key] = number + operand.(float64)
		case e.Op == shard.Increment || !(isList || isMissing):
			return attributes, false
		case e.Op == shard.Remove:
			members[key] = slices.DeleteFunc(append([]any{}, list...), func(v any) bool { return v == operand.([]any)[0] })
		case !slices.Contains(list, operand.([]any)[0]):
			members[key] = append(list, operand.([]any)[0])
		}
	}

	return encodeObject(members), true
}

// editsSuit reports whether a user's values have the types that a change's edits need.
func editsSuit(c *shard.Change, user shard.Record) bool {
	_, suits := afterEdits(c.Edits, user.Attributes)
	return suits
}

// blamesEdit reports whether a write was rejected for the type of a value that it edits, rather than for a constraint.
func blamesEdit(reply *shard.Reply) bool {
	name, _, _ := strings.Cut(reply.Detail, ":")
	return reply.Result == shard.WrongType && slices.Contains(shard.EditNames, name)
}

// countEdits counts what has become of a write with a filter or edits.
func (w *simWorld) countEdits(op *simOp) {
	switch c, result := &op.change, op.reply.Result; {
	case op.kind != opWrite || !shard.ReadsValues(c):
	case blamesEdit(&op.reply):
		w.counters["edits: a value has the wrong type"]++
	case result == shard.Mismatch && c.Match.Kind == 0 && c.Unless.Kind == 0:
		w.counters["edits: a filter does not hold"]++
	case result == shard.Taken && c.Edits != nil:
		w.counters["edits: an added element is taken"]++
	case result == shard.Deleted:
		w.counters["edits: a filter lets a delete pass"]++
	case result == shard.Updated && op.attempts > 1:
		w.counters["edits: a write succeeds after a retry"]++
	}
}

func TestSimEdits(t *testing.T) {
	slowtest.Test(t, "it needs many seeds to reach its situations; TestSim runs a few of each mode")
	report := runModes(t, map[options]uint64{withEdits: 8, withEdits | withUniqueArrays: 8,
		withEdits | withFeed | withIndex | withResize: 2})

	report.require(t, "edits: ", "a value has the wrong type", "a filter does not hold", "an added element is taken",
		"a filter lets a delete pass", "a write succeeds after a retry")
}
