package api

import (
	"slices"

	"tandem/shard/search"
)

// Condition is a comparison or a search word of a filter.
type Condition struct {
	Column                // what it compares; empty for a word
	Terms   []search.Term // it holds if one of them does; they have no jumps
	Negated bool          // an odd number of NOTs apply to it

	// The index of the condition to test next. The number of conditions selects the user, and -1 rejects it.
	Then, Else int
}

// ConditionsOf returns the conditions of a filter in their order, or nil if it is invalid.
func ConditionsOf(filter string) (conditions []Condition) {
	branches, err := parseBranches(filter)
	if err != nil || emitTerms(branches, filter) != nil {
		return nil
	}

	index := map[label]int{rejectUser: -1, selectUser: 0}
	for _, b := range branches {
		index[label(b.Pos.Offset)] = index[selectUser] // a group stands for its first condition
		if b.Group == nil {
			index[selectUser]++
		}
	}

	for _, b := range slices.DeleteFunc(branches, func(b branch) bool { return b.Group != nil }) {
		c := Condition{Terms: b.terms, Negated: b.negated, Then: index[b.holds], Else: index[b.fails]}
		if b.Op != "" {
			_, keys, _ := parseField(b.Subject.Text)
			c.Column = Column{b.Subject.Text, keys}
		}
		conditions = append(conditions, c)
	}

	return conditions
}
