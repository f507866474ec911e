package uniques

import (
	"slices"

	"tandem/shard"
	"tandem/wire/api"
)

// Shared names users that have the same value.
type Shared struct {
	Value string   `json:"value,omitempty"` // as the first user has it; "" if it is private or cannot be read
	IDs   []string `json:"ids"`
}

// SharedValues finds what each group of api.GroupConflicts has in common, given those of its users that could be read.
// It returns one entry for each value, and one for each group whose value is unknown.
func SharedValues(name string, groups [][]string, users []api.User) []Shared {
	values := map[string][]Value{} // by id
	for _, user := range users {
		values[user.ID] = ValuesOf([]string{name}, user)
	}

	shared := []Shared{}
	positions := map[string]int{} // by Value.Key
	for _, ids := range groups {
		common := slices.Clone(values[ids[0]])
		if shard.HasOption(name, shard.Each) {
			for _, id := range ids[1:] {
				common = slices.DeleteFunc(common, func(v Value) bool { return !includes(values[id], v) })
			}
		}
		if len(common) == 0 {
			shared = append(shared, Shared{IDs: ids})
		}

		for _, v := range common {
			if _, isListed := positions[v.Key]; !isListed {
				positions[v.Key] = len(shared)
				shared = append(shared, Shared{Value: v.Text})
			}
			entry := &shared[positions[v.Key]]
			entry.IDs = append(entry.IDs, ids...)
			slices.Sort(entry.IDs)
			entry.IDs = slices.Compact(entry.IDs)
		}
	}

	return shared
}

func includes(values []Value, v Value) bool {
	return slices.ContainsFunc(values, func(other Value) bool { return other.Key == v.Key })
}
