package readiness

import (
	"fmt"
	"maps"
	"slices"

	"tandem/shard/internal/base"
)

// DamagedCopy describes a corrupt replica on this node.
type DamagedCopy struct {
	Shard         int
	Peer          string // the node that holds the other replica
	PeerUp        bool   // Peer is connected
	Leads, InSync bool   // from the view: whether this node leads the shard, and whether the backup is in sync
	For           int64  // ns since the corruption was found
	Witnessed     bool   // the view has a witness
}

// StrandedBackup describes a backup on this node that has tried to take over, and cannot complete its log from the
// witness's suffix (rule R47).
type StrandedBackup struct {
	Shard  int
	Leader string
	Reason string // the result of WhyNoTakeover
}

// describeStranded describes the backups that cannot take over. The text must not contain AskOperator: that phrase
// advises accept-loss on this node, whose copy is not corrupt.
func describeStranded(backups []StrandedBackup) (reasons []string) {
	shards := map[StrandedBackup][]int{}
	for _, b := range backups {
		group := StrandedBackup{Leader: b.Leader, Reason: b.Reason}
		shards[group] = append(shards[group], b.Shard)
	}

	for b, list := range shards {
		reasons = append(reasons, fmt.Sprintf("this backup %s %v from %s: %s; if the data of %[3]s is lost or corrupt, "+
			"%[5]s", CannotTakeOver, list, b.Leader, b.Reason, CompareCopies))
	}
	slices.Sort(reasons)

	return reasons
}

// describeUnrepairable describes the corrupt replicas that cannot be rebuilt automatically. It omits a corrupt
// out-of-sync backup, which its leader rebuilds. It also omits a corrupt leader that has a witness and a reachable
// backup: that backup either takes over or reports that it cannot.
//
// A peer with an intact replica starts to lead alone long before StuckFor has passed. So if the view still shows the
// backup in sync after that time, the peer's replica is presumably corrupt too.
func describeUnrepairable(copies []DamagedCopy) (reasons []string) {
	var onlyCopy []int
	peerDown := map[string][]int{}
	peerStuck := map[string][]int{}

	for _, c := range copies {
		switch {
		case c.Leads && !c.InSync && !c.Witnessed:
			onlyCopy = append(onlyCopy, c.Shard)
		case (c.InSync || c.Leads) && !c.PeerUp:
			peerDown[c.Peer] = append(peerDown[c.Peer], c.Shard)
		case c.InSync && c.For > base.StuckFor:
			peerStuck[c.Peer] = append(peerStuck[c.Peer], c.Shard)
		}
	}

	if len(onlyCopy) > 0 {
		reasons = append(reasons, fmt.Sprintf("%s of shards %v is on this node and is corrupt; %s",
			OnlyCopy, onlyCopy, AskOperator+AfterComparing))
	}
	for _, peer := range slices.Sorted(maps.Keys(peerDown)) {
		reasons = append(reasons, fmt.Sprintf("shards %v are corrupt on this node, and %s, which has the other replica, "+
			"cannot be reached; if it is lost, %s", peerDown[peer], peer, AskOperator+AfterComparing))
	}
	for _, peer := range slices.Sorted(maps.Keys(peerStuck)) {
		reasons = append(reasons, fmt.Sprintf("shards %v are corrupt on this node, and %s does not serve them either; "+
			"if its replicas are corrupt too, %s", peerStuck[peer], peer, AskOperator+AfterComparing))
	}

	return reasons
}
