package shard

import (
	"fmt"
	"slices"
)

// MaxPrivate is how many attributes can be private.
const MaxPrivate = 32

// PrivateLease is for how many nanoseconds after a ping its pong vouches for a gateway's list of private attributes.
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

	// Serves has, by shard, the view in which the node serves as the leader. It lacks a shard for which the cluster
	// state with Revision has another view.
	Serves map[int]View
}

// Unfenced returns the shards that a node may still serve without knowing a revision of the private attributes (rule
// R87). reports is indexed by node number.
func Unfenced(reports []PrivateReport, revision uint64, shards int) (open []int) {
	knows := func(node int) bool { return node < len(reports) && reports[node].Revision >= revision }

	for s := range shards {
		fences := func(r PrivateReport) bool {
			v, serves := r.Serves[s]
			return serves && r.Revision >= revision && (!v.InSync || knows(v.Backup))
		}
		if !slices.ContainsFunc(reports, fences) {
			open = append(open, s)
		}
	}

	return open
}
