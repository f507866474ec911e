package bus

import (
	"slices"
	"strings"

	"tandem/shard"
	"tandem/wire"
)

// ConstraintsFor returns the constraints to report on a connection with the given protocol version.
//
// A gateway with version 5 takes a name with options for an attribute that nobody has. Its writes still succeed,
// because the user's leader names each missing reservation. Names that its frame has no room for share one entry:
// a backup through that gateway splits them at the commas, and so records all.
func ConstraintsFor(all *shard.Constraints, version uint64) (list []wire.Constraint) {
	crowded := version < shard.OptionsSince && len(all.List) > wire.MaxConstraintsIn5
	for _, c := range all.List {
		if !crowded || c.State != shard.Dropping {
			list = append(list, wire.Constraint{Field: c.Field, State: c.State})
		}
	}
	if !crowded || len(list) <= wire.MaxConstraintsIn5 {
		return list
	}

	// The email comes last, and so keeps its lookups.
	packed := len(list) - wire.MaxConstraintsIn5 + 1
	var names []string
	for _, c := range list[:packed] {
		names = append(names, c.Field)
	}

	return slices.Replace(list, 0, packed, wire.Constraint{Field: strings.Join(names, ","), State: shard.Checking})
}

// RefuseOldLookup returns the error frame for a search that stands in for a lookup which the sender's protocol version
// cannot make, or nil. Its caller would take an empty page to mean that nobody has the value.
func RefuseOldLookup(all *shard.Constraints, version uint64, m *wire.Message) *wire.Message {
	if m.Kind != wire.Search || version >= shard.OptionsSince {
		return nil
	}

	known := ConstraintsFor(all, version)
	for _, a := range m.Query.Attributes {
		field := shard.AttributePrefix + a.Key
		isOn := func(c shard.Constraint) bool { return c.State != shard.Dropping && shard.FieldOf(c.Field) == field }
		isUsable := func(c wire.Constraint) bool { return c.State != shard.Dropping && c.Field == field }
		if slices.ContainsFunc(all.List, isOn) && !slices.ContainsFunc(known, isUsable) {
			return ErrorFrame(m.ID, wire.Stuck, "the release of this gateway or client cannot look up "+field+"; upgrade it")
		}
	}

	return nil
}
