package api

import (
	"cmp"
	"maps"
	"slices"

	"tandem/shard"
)

// ConstraintStatus describes one unique constraint.
type ConstraintStatus struct {
	Field     string `json:"field"` // followed by any options
	State     string `json:"state"`
	AfterLoss bool   `json:"afterLoss"` // the check began because writes were lost

	Done    float64 `json:"done"`   // progress of the check or the drop, from 0 to 1
	Walked  uint64  `json:"walked"` // Done as a number of users
	Users   uint64  `json:"users"`
	Waiting []int   `json:"waiting"`         // the shards that have not finished, or have conflicts
	Error   string  `json:"error,omitempty"` // why the walk of some shard has failed; it is repeated

	// Conflicts counts the values that a user checked earlier has too, and the attributes that are not allowed.
	Conflicts uint64     `json:"conflicts"`
	Examples  []Conflict `json:"examples,omitzero"` // up to 100 of them for each shard; absent from an Overview
}

// The values of ConstraintStatus.State.
const (
	ConstraintChecking  = "checking"
	ConstraintConflicts = "conflicts" // the check has ended, and must be repeated after a clean-up
	ConstraintVerified  = "verified"
	ConstraintDropping  = "dropping"
	ConstraintOff       = "off" // such a constraint is not listed
)

// Conflict names a user that violates a constraint.
type Conflict struct {
	ID      string   `json:"id"`
	Holders []string `json:"holders"` // some users with the same value, this one included; none if it is not allowed
}

// GroupConflicts returns groups of users that share a value under the named constraint, and the users whose attribute
// it does not allow. Everything is sorted. Overlapping groups are merged, unless they may be about different elements.
func GroupConflicts(name string, conflicts []Conflict) (groups [][]string, notStrings []string) {
	groupOf := map[string][]string{}
	for _, c := range conflicts {
		if len(c.Holders) == 0 {
			notStrings = append(notStrings, c.ID)
			continue
		}

		group := slices.Clone(c.Holders)
		for _, id := range c.Holders {
			group = append(group, groupOf[id]...)
		}
		slices.Sort(group)
		group = slices.Compact(group)
		if shard.HasOption(name, shard.Each) {
			groups = append(groups, group)
			continue
		}
		for _, id := range group {
			groupOf[id] = group
		}
	}

	groups = slices.AppendSeq(groups, maps.Values(groupOf))
	slices.SortFunc(groups, slices.Compare)
	slices.Sort(notStrings)

	return slices.CompactFunc(groups, slices.Equal), notStrings
}

// NotAllowed returns the fault of a write with the result WrongType.
func NotAllowed(reply shard.Reply) FieldError {
	const expectedString = "expected a string, because the attribute is unique"

	return FieldError{Field: reply.Field, Detail: cmp.Or(reply.Detail, expectedString)}
}

// NotUnique describes a write with the result Taken. The first fault names the field. For an array, a second one names
// the element, as in attributes.logins.0.
func NotUnique(reply shard.Reply) (detail string, faults []FieldError) {
	const expected = "expected a value that no other user has"

	detail = "another user has this value of " + reply.Field
	faults = []FieldError{{Field: reply.Field, Detail: expected}}
	if reply.Detail != "" {
		detail += ", at index " + reply.Detail
		faults = append(faults, FieldError{Field: reply.Field + "." + reply.Detail, Detail: expected})
	}

	return detail, faults
}
