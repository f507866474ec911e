package shard

// ViewChange classifies the difference between two views of a shard.
type ViewChange uint8

// The kinds of view change.
const (
	Takeover   ViewChange = iota // the backup became leader, because the leader was unresponsive or restarted
	WentAlone                    // the leader dropped its backup, which was unresponsive, slow or corrupt
	SyncedBack                   // the backup caught up and is in sync again
	HandedOver                   // the leader handed the shard over, to shut down or to spread a failed node's load
	HandedBack                   // the shard was handed back to its initial leader, the first node of its pair
	Renewed                      // only the epoch changed, which invalidates messages of the previous epoch
)

// ChangeNames holds the name of each ViewChange in logs, metrics and status output. The table never changes.
var ChangeNames = [...]string{
	Takeover:   "takeover",
	WentAlone:  "went_alone",
	SyncedBack: "back_in_sync",
	HandedOver: "handed_over",
	HandedBack: "handed_back",
	Renewed:    "renewed",
}

// ChangeOf classifies the change between two views of shard s. If the two views are not consecutive, the result is the
// net effect of all changes between them.
func ChangeOf(l Layout, s int, before, after View) ViewChange {
	moved := before.Leader != after.Leader

	switch {
	case moved && !after.InSync:
		return Takeover
	case moved && after.Leader == InitialView(l, s).Leader:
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
