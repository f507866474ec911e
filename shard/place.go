package shard

import (
	"errors"
	"fmt"
	"math/bits"

	"github.com/cespare/xxhash/v2"

	"tandem/shard/internal/base"
)

// A user is placed in two steps. Its id hashes to a shard, which never changes, so any process finds the shard without
// asking. The shard is stored by two nodes, which do change, and its View names them. With three nodes, a new cluster
// starts like this:
//
//	shard    0  1  2  3  4  5 …
//	leader   0  1  2  0  1  2
//	backup   1  2  0  1  2  0

// Layout is the shape with which a cluster was founded: the number of nodes, and the number of shards. The shards never
// change. A Topology records later changes of the nodes.
type Layout struct{ Nodes, Shards int }

// MinNodes is the min number of nodes. With only two, no third node could break the tie in a partition.
const MinNodes = 3

// MaxNodes is the max number of nodes. A node's number must fit in one byte of a member id, and a handshake lists at
// most this many founders.
const MaxNodes = 64

// MaxShards is the max number of shards. It is limited because each replica is a RocksDB column family.
const MaxShards = base.MaxShards

// ErrLayout means that the number of nodes or shards is out of range.
var ErrLayout = errors.New("invalid layout")

// CheckLayout returns an ErrLayout if l is invalid.
func CheckLayout(l Layout) error {
	switch {
	case l.Nodes < MinNodes:
		return fmt.Errorf("%w: %d nodes, at least %d are needed: two hold each shard, "+
			"and a third breaks the tie when one of them fails", ErrLayout, l.Nodes, MinNodes)
	case l.Nodes > MaxNodes:
		return fmt.Errorf("%w: %d nodes, at most %d are possible", ErrLayout, l.Nodes, MaxNodes)
	case l.Shards < l.Nodes || l.Shards > MaxShards:
		return fmt.Errorf("%w: %d shards for %d nodes, expected %d to %d, so that each pair of neighbours has a shard",
			ErrLayout, l.Shards, l.Nodes, l.Nodes, MaxShards)
	}

	return nil
}

// ShardOf returns the shard of a user id, and its bucket within the shard. The hash space is split into l.Shards equal
// ranges, and each range into 256 buckets. Stored keys and clients depend on the result, so it must never change.
func ShardOf(l Layout, id string) (shard int, bucket byte) {
	// Read the hash as a fraction between 0 and 1, and multiply it by the number of shards. The whole part of the
	// product is the shard, and the top byte of what remains is the bucket.
	whole, fraction := bits.Mul64(xxhash.Sum64String(id), uint64(l.Shards))

	return int(whole), byte(fraction >> 56)
}

// Pair returns the two nodes that hold shard s in a new cluster. They are neighbours in the ring.
func Pair(l Layout, s int) (first, second int) {
	first = s % l.Nodes

	return first, (first + 1) % l.Nodes
}

// InitialEpoch is the epoch of the views of a new cluster.
const InitialEpoch = 1

// InitialView returns the first view of a shard, in which the first node of its pair leads. Each node thus replicates
// to only one neighbour, which lets it batch more writes together.
func InitialView(l Layout, s int) View {
	first, second := Pair(l, s)

	return View{Epoch: InitialEpoch, Leader: first, Backup: second, InSync: true}
}
