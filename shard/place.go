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

// ViewChange classifies the difference between two views of a shard.
type ViewChange uint8

// The kinds of view change.
const (
	Takeover   ViewChange = iota // the backup became leader, because the leader was unresponsive or restarted
	WentAlone                    // the leader dropped its backup, which was unresponsive, slow or corrupt
	SyncedBack                   // the backup caught up and is in sync again
	HandedOver                   // the leader handed the shard over, to shut down or to spread a failed node's load
	HandedBack                   // the shard was handed back to its usual leader, the first node of its target pair
	Renewed                      // only the epoch changed, which invalidates messages of the previous epoch
	Moved                        // another node took the place of the backup
)

// ViewChangeNames holds the name of each ViewChange in logs, metrics and status output. The table never changes.
var ViewChangeNames = [...]string{
	Takeover:   "takeover",
	WentAlone:  "went_alone",
	SyncedBack: "back_in_sync",
	HandedOver: "handed_over",
	HandedBack: "handed_back",
	Renewed:    "renewed",
	Moved:      "moved",
}

// ChangeNames holds the names of the changes that ChangeOf returns. It omits Moved, because its length is part of a
// released interface.
var ChangeNames = [6]string(ViewChangeNames[:Moved])

// ChangeOf classifies the change between two views of shard s, like ChangeToward, in a cluster whose nodes have never
// changed.
func ChangeOf(l Layout, s int, before, after View) ViewChange {
	return ChangeToward(s%l.Nodes, before, after)
}

// ChangeToward classifies the change between two views of a shard. first is the shard's usual leader: the first node of
// its target pair. If the two views are not consecutive, the result is the net effect of all changes between them.
func ChangeToward(first int, before, after View) ViewChange {
	moved := before.Leader != after.Leader

	switch {
	case !HasRole(before, after.Leader) || !HasRole(before, after.Backup):
		return Moved
	case moved && !after.InSync:
		return Takeover
	case moved && after.Leader == first:
		return HandedBack
	case moved:
		return HandedOver
	case before.InSync && !after.InSync:
		return WentAlone
	case !before.InSync && after.InSync:
		return SyncedBack
	}

	return Renewed
}

// Notice is a report from a replica to its node's lease session with the shard's other node. A notice is sent with the
// epoch of the replica's view.
type Notice uint8

// The notices.
const (
	BackupTimedOut Notice = iota + 1 // the backup cannot store writes, so the leader wants to continue without it
	BackupLacks                      // the in-sync backup lacks a write that it acked or that the leader has applied
	AckRequired                      // readmission has begun, so writes now need the backup's ack (rule R7)
	CaughtUp                         // the backup has every write, so the leader wants it readmitted
	Drained                          // no write is pending, so the leadership can be handed over
	LogsCompared                     // this backup's log matches its leader's, or this leader's has the whole suffix
	CopyDamaged                      // this replica is corrupt
	CopyRestored                     // this replica's corrupt data has been dropped
	ReadsFail                        // this node cannot read some file of the shard, so the peer should lead it
	ReadsWork                        // this node can read the shard's files again
	BackupLate                       // the backup's ack of a write is overdue, although it is connected (rule R29)
	BackupCutOff                     // the backup's ack of a write is overdue, and the data connection to it is down
	LearnerReady                     // the learner is nearly caught up, so a cutover may be prepared (rule R32)
	LearnerDrained                   // no write is pending, and the learner has stored the whole log
	LearnerFailed                    // the learner cannot store the shard, or has long made no progress
	WitnessLate                      // the witness's ack is overdue (rule R50)
	WitnessSilent                    // the witness grants no lease
	WitnessFailed                    // the witness cannot store further writes (rule R49)
	SnapshotNeeded                   // the backup of a view with a witness can only be repaired by a snapshot (rule R49)
	SuffixJoined                     // this backup has stored the witness's writes, so it may take over (rule R47)
)
