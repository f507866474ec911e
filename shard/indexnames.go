package shard

import (
	"fmt"
	"slices"
	"strings"
)

// ParseIndexes returns the indexes in a comma-separated list of names, which may be empty, or an ErrIndexName.
func ParseIndexes(list string) (set IndexSet, err error) {
	if list == "" {
		return 0, nil
	}

	for name := range strings.SplitSeq(list, ",") {
		i := slices.Index(IndexNames[:], strings.TrimSpace(name))
		if i < 0 {
			return 0, fmt.Errorf("%w %q: expected one or more of %s", ErrIndexName, name,
				strings.Join(IndexNames[:], ","))
		}
		set |= IndexBit(Index(i))
	}

	return set, nil
}
