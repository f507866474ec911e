package shard

import (
	"maps"
	"slices"
)

// MaxSkew is how far two wall clocks may differ before one of them counts as wrong, in ns.
const MaxSkew = 2 * second

// WrongClocks judges wall clocks by the median of the nodes' clocks. offsets says how far each node is ahead of an
// observer. The results say how far the wrong nodes are ahead of the median, and the observer if it is wrong.
func WrongClocks(offsets map[string]int64) (nodes map[string]int64, observer int64) {
	if len(offsets) == 0 {
		return nil, 0
	}

	// An even number of clocks has two in the middle. Of the times between those, take the closest to the observer's.
	sorted := slices.Sorted(maps.Values(offsets))
	lower, upper := sorted[(len(sorted)-1)/2], sorted[len(sorted)/2]
	median := min(max(lower, 0), upper)

	nodes = map[string]int64{}
	for name, offset := range offsets {
		if skew := offset - median; max(skew, -skew) > MaxSkew {
			nodes[name] = skew
		}
	}
	if max(median, -median) > MaxSkew {
		observer = -median
	}

	return nodes, observer
}
