package sim

import (
	"fmt"
	"slices"

	"tandem/shard"
)

// drawConditions adds preconditions to a write. It uses no randomness: draw selects the combination, and the versions
// come from earlier responses.
func (w *simWorld) drawConditions(op *simOp, draw int) {
	c := &op.change
	shown := []shard.Position{w.versions[nameOf(op)], {Epoch: 1, LSN: w.acked[op.shard]}}
	switch draw % 8 {
	case 0:
		c.Match = shard.Condition{Kind: shard.OneOf, Versions: shown[1:]}
	case 1:
		c.Match = shard.Condition{Kind: shard.OneOf, Versions: shown}
	case 2:
		c.Match = shard.Condition{Kind: shard.AnyVersion}
	case 3:
		c.Unless = shard.Condition{Kind: shard.AnyVersion}
	case 4:
		c.Unless = shard.Condition{Kind: shard.OneOf, Versions: shown}
	case 5:
		c.Match, c.Unless = shard.Condition{Kind: shard.OneOf, Versions: shown}, shard.Condition{Kind: shard.OneOf,
			Versions: shown[1:]}
	case 6: // an empty list of versions, which matches nothing
		c.Match, c.Unless = shard.Condition{Kind: shard.OneOf}, shard.Condition{Kind: shard.AnyVersion}
	case 7:
		c.Match, c.Unless = shard.Condition{Kind: shard.AnyVersion}, shard.Condition{Kind: shard.OneOf}
	}
	w.counters[fmt.Sprint("write: preconditions ", draw%8)]++
}

// nameOf returns a key for the user of op that is unique across shards.
func nameOf(op *simOp) string { return fmt.Sprint(op.shard, op.change.ID) }

// recordVersion records the version of a user that the latest response returned.
func (w *simWorld) recordVersion(op *simOp) {
	if r := op.reply.Record; op.kind <= opGet && r.ID != "" {
		w.versions[nameOf(op)] = shard.Position{Epoch: r.Epoch, LSN: r.LSN}
	}
}

// mayMeet reports whether state s may satisfy a write's preconditions, and whether it certainly does. The two results
// differ after a write that got no response, because the user's version is then unknown.
func mayMeet(c *shard.Change, s modelState) (may, surely bool) {
	may = !s.exists || filterHolds(c, s.content)
	surely = may
	for i, cond := range []shard.Condition{c.Match, c.Unless} {
		if cond.Kind == 0 {
			continue
		}
		wanted := i == 0
		named := cond.Kind == shard.AnyVersion
		for _, p := range cond.Versions {
			named = named || p == s.at
		}
		vague := s.exists && s.at == shard.Position{} && cond.Kind == shard.OneOf && len(cond.Versions) > 0
		may = may && (vague || (s.exists && named) == wanted)
		surely = surely && !vague && (s.exists && named) == wanted
	}
	return may, surely
}

// outcome returns the result of applying a write to current, whose ID is empty if the user does not exist. It
// reimplements the replica's logic so that the checker does not share its bugs.
func outcome(c *shard.Change, current shard.Record) shard.Result {
	exists := current.ID != ""
	names := func(cond shard.Condition) bool {
		return exists && (cond.Kind == shard.AnyVersion ||
			slices.Contains(cond.Versions, shard.Position{Epoch: current.Epoch, LSN: current.LSN}))
	}
	next := shard.Record{Name: c.Name, Email: c.Email}
	if c.Op == shard.Update && c.Fields&shard.HasName == 0 {
		next.Name = current.Name
	}
	if c.Op == shard.Update && c.Fields&shard.HasEmail == 0 {
		next.Email = current.Email
	}
	switch {
	case c.Match.Kind != 0 && !names(c.Match), c.Unless.Kind != 0 && names(c.Unless):
		return shard.Mismatch
	case c.Op == shard.Create && exists:
		return shard.Exists
	case c.Op != shard.Create && c.Op != shard.Replace && !exists:
		return shard.Missing
	case !filterHolds(c, current):
		return shard.Mismatch
	case !editsSuit(c, current):
		return shard.WrongType
	case c.Op == shard.Delete:
		return shard.Deleted
	case len(next.Name)+len(next.Email) > shard.MaxText:
		return shard.Oversized
	case !exists:
		return shard.Created
	}
	return shard.Updated
}
