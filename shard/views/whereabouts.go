package views

import (
	"fmt"
	"slices"
	"strings"

	"tandem/shard"
)

// Whereabouts says where a store was when it left the cluster, or before its node was given another address.
type Whereabouts struct {
	Store         uint64
	Name, Address string // of its node; neither has a space
}

// RemovedStores returns the stores that are no members, but may still have users (rule R117).
func RemovedStores(state *State) []Whereabouts {
	return slices.DeleteFunc(slices.Clone(state.Whereabouts), func(w Whereabouts) bool {
		return slices.ContainsFunc(state.Members, func(id uint64) bool { return id != 0 && shard.StoreOf(id) == w.Store })
	})
}

// WhereaboutsEntry returns the Raft log entry that records where a store is. Without a name, it forgets the store.
func WhereaboutsEntry(w Whereabouts) []byte {
	return packNumbers(appendWhereabouts(entryNumbers(EntryWhereabouts), w))
}

// applyWhereabouts applies a WhereaboutsEntry.
func applyWhereabouts(state State, numbers []uint64) (State, error) {
	r := &reader{rest: numbers}
	w := readWhereabouts(r)
	if !isExact(r) {
		return state, fmt.Errorf("%w: the Raft entry about a store's address is malformed", ErrState)
	}
	state.Whereabouts = withWhereabouts(state.Whereabouts, w)

	return state, nil
}

// withWhereabouts returns a list in which w replaces what was known of its store.
func withWhereabouts(list []Whereabouts, w Whereabouts) []Whereabouts {
	list = slices.DeleteFunc(slices.Clone(list), func(old Whereabouts) bool { return old.Store == w.Store })
	if w.Name == "" {
		return list
	}

	return append(list, w)
}

func appendWhereabouts(numbers []uint64, w Whereabouts) []uint64 {
	text := w.Name + " " + w.Address

	return appendText(append(numbers, w.Store, uint64(len(text))), text)
}

func readWhereabouts(r *reader) (w Whereabouts) {
	w.Store = next(r)
	text := textOf(take(r, next(r)))
	w.Name, w.Address, _ = strings.Cut(text, " ")

	return w
}
