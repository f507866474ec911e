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

	// Then and Else are the index of the condition to test next, if this one holds and if it does not. The index after
	// the last condition selects the user, and rejectIndex rejects it.
	Then, Else int
}

const rejectIndex = -1

// ConditionsOf returns the conditions of a filter in their order, or nil if it is invalid.
func ConditionsOf(filter string) (conditions []Condition) {
	branches, err := parseBranches(filter)
	if err != nil || emitTerms(branches, filter) != nil {
		return nil
	}

	// Number the conditions. A group is no condition, and gets the index of its first one.
	index := map[label]int{rejectUser: rejectIndex}
	next := 0
	for _, b := range branches {
		index[label(b.Pos.Offset)] = next
		if b.Group == nil {
			next++
		}
	}
	index[selectUser] = next

	for _, b := range slices.DeleteFunc(branches, func(b branch) bool { return b.Group != nil }) {
		c := Condition{Terms: b.terms, Negated: b.negated, Then: index[b.holds], Else: index[b.fails]}
		if b.Op != "" {
			_, keys, _ := parseField(b.Subject.Text)
			c.Column = Column{Name: b.Subject.Text, Keys: keys}
		}
		conditions = append(conditions, c)
	}

	return conditions
}
