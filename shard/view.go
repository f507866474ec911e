package shard

// View names a shard's leader and backup, and says whether the backup is in sync. Each change increments Epoch.
type View struct {
	Epoch          uint64
	Leader, Backup int
	InSync         bool
	Witness        Witness // the third node that stores new writes, if any; set only while the backup is out of sync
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

// ChangeToward classifies the change between two views of a shard. first is the shard's usual leader: the first node of
// its target pair. If the two views are not consecutive, the result is the net effect of all changes between them.
func ChangeToward(first int, before, after View) ViewChange {
	sameNodes := HasRole(before, after.Leader) && HasRole(before, after.Backup)
	newLeader := before.Leader != after.Leader

	switch {
	case !sameNodes:
		return Moved
	case newLeader && !after.InSync:
		return Takeover
	case newLeader && after.Leader == first:
		return HandedBack
	case newLeader:
		return HandedOver
	case before.InSync && !after.InSync:
		return WentAlone
	case !before.InSync && after.InSync:
		return SyncedBack
	}

	return Renewed
}

// Leaderless counts the shards whose leader cannot be reached.
func Leaderless(views []View, up []bool) int {
	n := 0
	for _, v := range views {
		if !up[v.Leader] {
			n++
		}
	}

	return n
}

// UnderReplicated counts the shards that a node leads without a backup in sync. Their latest writes exist only on that
// node, and on their witness if they have one.
func UnderReplicated(views []View, node int) int {
	n := 0
	for _, v := range views {
		if v.Leader == node && !v.InSync {
			n++
		}
	}

	return n
}
