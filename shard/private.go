package shard

import (
	"fmt"
	"slices"
)

// MaxPrivate is how many attributes can be private.
const MaxPrivate = 32

// PrivateLease is how long a gateway may rely on its list of private attributes, in ns from the ping whose pong
// confirmed that list.
const PrivateLease = 500 * millisecond

// Private lists the top-level attributes that a client gets only on request. The value is immutable.
//
// Invariant: Revision is the Raft index of the last request for a change, so it grows even across a recovery that
// forgets some. It is 0 until the first one.
type Private struct {
	Revision uint64
	Keys     []string // sorted
}

// CheckPrivate returns an error unless an attribute can be private. Such a key needs no escapes in JSON.
func CheckPrivate(key string) error {
	if CheckField(AttributePrefix+key) != nil {
		return fmt.Errorf(`%q cannot be private: expected the key of a top-level attribute, such as password, of 1 to `+
			`%d bytes, without white space or any of . , + / " \`, key, maxUniqueKey)
	}

	return nil
}

// PrivateReport is what a node knows of the private attributes. That of a silent node is the zero value.
type PrivateReport struct {
	Revision uint64

	// Serves has, by shard, the view in which the node serves as the leader. A shard is left out unless that is also its
	// view in the cluster state from which Revision comes.
	Serves map[int]View
}

// Unfenced returns the shards that a node may still serve without knowing a revision of the private attributes (rule
// R87). reports is indexed by node number.
func Unfenced(reports []PrivateReport, revision uint64, shards int) (open []int) {
	knows := func(node int) bool { return node < len(reports) && reports[node].Revision >= revision }

	for s := range shards {
		fences := func(r PrivateReport) bool {
			v, serves := r.Serves[s]
			backupFenced := !v.InSync || knows(v.Backup) // any other backup serves only in a later view
			return serves && r.Revision >= revision && backupFenced
		}
		if !slices.ContainsFunc(reports, fences) {
			open = append(open, s)
		}
	}

	return open
}
