package views

import (
	"fmt"
	"slices"
	"strings"

	"tandem/shard"
)

// PrivateEntry returns the Raft log entry that makes an attribute private or public. Its numbers are those of the
// resulting list with the old revision. It applies only at that revision, so a late copy undoes nothing.
func PrivateEntry(old shard.Private, key string, private bool) []byte {
	keys := slices.DeleteFunc(slices.Clone(old.Keys), func(other string) bool { return other == key })
	if private {
		keys = append(keys, key)
	}
	slices.Sort(keys)

	return packNumbers(appendText(entryNumbers(EntryPrivate, old.Revision), strings.Join(keys, " ")))
}

// applyPrivate applies a PrivateEntry. It raises the revision even if the keys stay the same, so that a delayed entry
// with the opposite request has no effect.
func applyPrivate(state State, numbers []uint64) (State, error) {
	r := &reader{rest: numbers}
	revision := next(r)
	if r.short {
		return state, fmt.Errorf("%w: the Raft entry that changes the private attributes has no revision", ErrState)
	}

	if revision == state.Private.Revision {
		state.Private = shard.Private{Revision: state.Index + 1, Keys: strings.Fields(textOf(r.rest))}
	}

	return state, nil
}
