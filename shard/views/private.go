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
	if len(numbers) == 0 {
		return state, fmt.Errorf("%w: the Raft entry that changes the private attributes has no revision", ErrState)
	}
	if numbers[0] == state.Private.Revision {
		state.Private = shard.Private{Revision: state.Index + 1, Keys: strings.Fields(textOf(numbers[1:]))}
	}

	return state, nil
}

// privateHeader is how many numbers precede the keys in a state of privateFormat.
const privateHeader = 3

// cutPrivate splits an encoded state into its private attributes, if it has any, and the numbers of an earlier format.
// It returns no numbers if the state is malformed.
func cutPrivate(numbers []uint64) (private shard.Private, rest []uint64) {
	switch {
	case len(numbers) == 0 || numbers[0] != privateFormat:
		return private, numbers
	case len(numbers) < privateHeader || numbers[2] > uint64(len(numbers)-privateHeader):
		return private, nil
	}
	end := privateHeader + numbers[2]

	return shard.Private{Revision: numbers[1], Keys: strings.Fields(textOf(numbers[privateHeader:end]))}, numbers[end:]
}
