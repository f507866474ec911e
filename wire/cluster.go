package wire

// View gives a shard's leader and backup, by node number, and whether the backup is in sync.
type View struct {
	Epoch, Leader, Backup uint64
	InSync                bool
}

// Pair gives the two nodes that should hold a shard, by node number. First is the preferred leader.
type Pair struct{ First, Second uint64 }

// Learner names a node that is receiving a copy of a shard, in order to replace the shard's backup.
type Learner struct{ Shard, Node uint64 }
