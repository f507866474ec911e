package shard

import (
	"errors"
	"fmt"
	"math/bits"

	"github.com/cespare/xxhash/v2"
)

// Layout is the shape with which a cluster was founded: the number of nodes, and the number of shards. The shards never
// change. A Topology records later changes of the nodes.
type Layout struct{ Nodes, Shards int }

// MinNodes is the min number of nodes. With only two, no third node could break the tie in a partition.
const MinNodes = 3

// MaxNodes is the max number of nodes. A node's number must fit in one byte of a member id, and a handshake lists at
// most this many founders.
const MaxNodes = 64

// MaxShards is the max number of shards. It is limited because each replica is a RocksDB column family.
const MaxShards = 1024

// ErrLayout means that the number of nodes or shards is out of range.
var ErrLayout = errors.New("invalid layout")

// CheckLayout returns an ErrLayout if l is invalid.
func CheckLayout(l Layout) error {
	if l.Nodes < MinNodes {
		return fmt.Errorf("%w: %d nodes, at least %d are needed: two hold each shard, and a third breaks the tie when one of them fails",
			ErrLayout, l.Nodes, MinNodes)
	}
	if l.Nodes > MaxNodes {
		return fmt.Errorf("%w: %d nodes, at most %d are possible", ErrLayout, l.Nodes, MaxNodes)
	}
	if l.Shards < l.Nodes || l.Shards > MaxShards {
		return fmt.Errorf("%w: %d shards for %d nodes, expected %d to %d, so that each pair of neighbours has a shard",
			ErrLayout, l.Shards, l.Nodes, l.Nodes, MaxShards)
	}

	return nil
}

// ShardOf returns the shard of a user id, and its bucket within the shard. The hash space is split into l.Shards equal
// ranges, and each range into 256 buckets.
func ShardOf(l Layout, id string) (shard int, bucket byte) {
	high, low := bits.Mul64(xxhash.Sum64String(id), uint64(l.Shards))

	return int(high), byte(low >> 56)
}

// Pair returns the two nodes that hold shard s in a new cluster. They are neighbours in the ring.
func Pair(l Layout, s int) (first, second int) {
	first = s % l.Nodes

	return first, (first + 1) % l.Nodes
}

// View names a shard's leader and backup, and says whether the backup is in sync. Each change increments Epoch.
type View struct {
	Epoch          uint64
	Leader, Backup int
	InSync         bool
	Witness        Witness // the third node that stores new writes, if any; set only while the backup is out of sync
}

// InitialEpoch is the epoch of the views of a new cluster.
const InitialEpoch = 1

// InitialView returns the first view of a shard, in which the first node of its pair leads. Each node thus replicates
// to only one neighbour, which lets it batch more writes together.
func InitialView(l Layout, s int) View {
	first := s % l.Nodes // the first node of Pair(l, s)

	return View{Epoch: InitialEpoch, Leader: first, Backup: (first + 1) % l.Nodes, InSync: true}
}

// PreferredLeader returns the node that should lead shard s, given the current views. That is normally the first node
// of the shard's pair. But if that node has taken over shards from its failed predecessor in the ring, it hands half of
// its own shards to the second node. Provided that each pair has several shards, no node's load then grows by more than
// about half (chained declustering, ICDE 1990).
func PreferredLeader(l Layout, views []View, s int) int {
	return PreferredLeaders(l, &Topology{}, views)[s]
}

// Proposal requests a new view of one shard. It is a compare-and-set: it takes effect only if the shard's epoch is
// still Epoch when the proposal is applied.
type Proposal struct {
	Shard int
	Epoch uint64
	View  View // the requested view; View.Epoch must be Epoch+1
}
