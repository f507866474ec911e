package manifest

import "tandem/shard"

// Erased maps the shard.ErasureHash of each erased id to its latest erasure.
type Erased map[string]Erasure

// Erasure is a position in the log of a user's shard. No version of the user up to there may be restored.
type Erasure struct {
	Epoch uint64 `json:"epoch"`
	LSN   uint64 `json:"lsn"`
}

// Covers reports whether the version at a position is erased.
func Covers(erased Erased, hash string, version shard.Position) bool {
	erasure, found := erased[hash]

	return found && shard.ComparePositions(version, shard.Position(erasure)) <= 0
}

// Erase adds an erasure, and reports whether that is news. It never covers less than before, even if the cluster has
// lost a later erasure. It modifies erased, so only the result may be used afterwards.
func Erase(erased Erased, hash string, at shard.Position) (Erased, bool) {
	if Covers(erased, hash, at) {
		return erased, false
	}
	if erased == nil {
		erased = Erased{}
	}
	erased[hash] = Erasure(at)

	return erased, true
}
