package bus

import (
	"slices"
	"strings"

	"tandem/internal/capability"
	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire"
)

// ConstraintsFor returns the constraints to report on a connection with the given protocol version.
//
// A gateway with version 5 knows no options. It takes a name that has some for an attribute that no user has, and so
// reserves nothing for it. Its writes still succeed, because the user's leader names each missing reservation.
//
// Its frame may also lack room for all constraints. Those that are being dropped are then left out. If that is not
// enough, the first few share one entry, such as "attributes.a,attributes.b". A backup that is taken through that
// gateway splits the entry at the commas, and so still records them all.
//
// Before version 8, a gateway's lookup would miss the elements of an array. It is therefore never told that such a
// constraint is verified (rule R106).
func ConstraintsFor(all *shard.Constraints, version uint64) (list []wire.Constraint) {
	crowded := version < capability.ConstraintOptions && len(all.List) > wire.MaxConstraintsIn5
	for _, c := range all.List {
		if version < capability.UniqueElements && c.State == shard.Verified && shard.HasOption(c.Field, shard.Each) {
			c.State = shard.Checking
		}
		if !crowded || c.State != shard.Dropping {
			list = append(list, wire.Constraint{Field: c.Field, State: c.State})
		}
	}
	if !crowded || len(list) <= wire.MaxConstraintsIn5 {
		return list
	}

	// Pack the first constraints, because the email's comes last, and must keep its own entry for lookups to work.
	packed := len(list) - wire.MaxConstraintsIn5 + 1
	var names []string
	for _, c := range list[:packed] {
		names = append(names, c.Field)
	}

	return slices.Replace(list, 0, packed, wire.Constraint{Field: strings.Join(names, ","), State: shard.Checking})
}

// RefuseOldLookup returns an error frame if a search would give a wrong answer to a lookup by a unique value, and nil
// otherwise. An old gateway or client falls back to a search if it cannot use a constraint. The search then ignores the
// constraint's options, and its caller would take an empty page to mean that nobody has the value.
func RefuseOldLookup(all *shard.Constraints, version uint64, m *wire.Message) *wire.Message {
	if m.Kind != wire.Search || version >= capability.UniqueElements {
		return nil
	}

	known := ConstraintsFor(all, version)
	for _, c := range all.List {
		field := shard.FieldOf(c.Field)
		isSought := func(a search.Attribute) bool { return shard.AttributePrefix+a.Key == field }
		isUsable := func(k wire.Constraint) bool { return k.State != shard.Dropping && k.Field == field }

		var misses bool
		if version < capability.ConstraintOptions {
			misses = c.State != shard.Dropping && slices.ContainsFunc(m.Query.Attributes, isSought) &&
				!slices.ContainsFunc(known, isUsable)
		} else if shard.HasOption(c.Field, shard.Each) && m.Selection != nil { // the sender compares the whole array
			path := search.Path("", strings.TrimPrefix(field, shard.AttributePrefix))
			_, _, isRequired := search.Required(m.Selection.Terms, path)
			misses = isRequired
		}
		if misses {
			return ErrorFrame(m.ID, wire.Stuck, "the release of this gateway or client cannot look up "+field+"; upgrade it")
		}
	}

	return nil
}
