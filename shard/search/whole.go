package search

import (
	"slices"

	"tandem/internal/capability"
)

// Before capability.ArrayConditions, only the operators that are written with a colon, and those of parameters, looked
// into arrays. A router tests the users that a node returns once more, and if it rejects one, an ordered page can skip
// others. So the later of the two releases adapts to the earlier.

// AdaptTo makes a matcher select the same users as the other end of a connection with a protocol version.
func AdaptTo(m *Matcher, version uint64) {
	if version >= capability.ArrayConditions {
		return
	}

	for i := range m.steps {
		s := &m.steps[i]
		s.members = s.members && (s.Op == Has || s.Op == Present || testsSpelling(s.Op))
	}
}

// ForWholeValues returns terms by which an earlier node finds the same users as far as it can: Equal becomes Has, and
// NotEqual follows a Has that sends the users with such an element on to its Else.
func ForWholeValues(terms []Term) (adapted []Term) {
	remaining := make([]uint64, len(terms)+1) // the number of adapted terms from each given one on

	// Jumps only lead forward, so start at the end.
	for i, t := range slices.Backward(terms) {
		here := uint64(len(adapted) + 1)
		remaining[i] = here // so a jump of 0 stays one
		t.Then = here - remaining[i+int(t.Then)]
		t.Else = here - remaining[i+int(t.Else)]

		has := t
		has.Op = Has | (t.Op & Caseless)
		switch op, isAttribute := t.Op&^Caseless, t.Field != "" && t.Field[0] == '"'; {
		case isAttribute && op == Equal:
			adapted = append(adapted, has)
		case isAttribute && op == NotEqual:
			has.Then, has.Else = 0, 1
			if t.Else > 0 {
				has.Then = t.Else + 1
			}
			adapted = append(adapted, t, has)
		default:
			adapted = append(adapted, t)
		}
		remaining[i] = uint64(len(adapted))
	}
	slices.Reverse(adapted)

	return adapted
}
