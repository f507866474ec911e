package views

import (
	"math"

	"go.etcd.io/raft/v3/raftpb"

	"tandem/internal/unpack"
	"tandem/shard"
)

// SettledRevision returns the revision of this node's views, provided that it has helped to decide no later ones
// (rule R119). It returns 0 if it may have: its Raft log has an entry that others may have applied already, or the
// store takes no part in the cluster yet. The node must publish the result before it sends the step's messages.
func SettledRevision(c *Service) uint64 {
	if c.CatchingUp || c.Stopped || !isMember(c.State.Members, c.Node, c.Self) {
		return 0
	}

	if last, _ := c.Log.LastIndex(); last > c.State.Index {
		unapplied, err := c.Log.Entries(c.State.Index+1, last+1, math.MaxUint64)
		if err != nil {
			return 0
		}
		for _, entry := range unapplied {
			if !isCheckpoint(entry) {
				return 0
			}
		}
	}

	return shard.RevisionOf(c.State.Views, &c.State.Topology)
}

// isCheckpoint reports whether a Raft log entry is an EntryCheckpoint. Those change no view, and are the only entries
// of a healthy cluster.
func isCheckpoint(entry *raftpb.Entry) bool {
	var numbers []uint64
	_, err := unpack.First(entry.GetData(), &numbers)
	r := &reader{rest: numbers}
	format, kind := next(r), next(r)

	return hasPayload(entry) && err == nil && format == entryFormat && kind == EntryCheckpoint
}
