package views

import (
	"fmt"

	"tandem/shard"
)

// AuthEntry returns the Raft log entry that begins or ends the requirement of tokens. Like a PrivateEntry, it applies
// only at the old revision, and always raises it.
func AuthEntry(old shard.Auth, required bool) []byte {
	return packNumbers(entryNumbers(EntryAuth, old.Revision, numberOf(required)))
}

// applyAuth applies an AuthEntry.
func applyAuth(state State, numbers []uint64) (State, error) {
	r := &reader{rest: numbers}
	revision, required := next(r), next(r)
	if !isExact(r) {
		return state, fmt.Errorf("%w: the Raft entry about tokens has %d numbers, expected 2", ErrState, len(numbers))
	}

	if revision == state.Auth.Revision {
		state.Auth = shard.Auth{Revision: state.Index + 1, Required: required == 1}
	}

	return state, nil
}
