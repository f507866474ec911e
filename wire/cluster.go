package wire

// View gives a shard's leader and backup, by node number, and whether the backup is in sync.
type View struct {
	Epoch, Leader, Backup uint64
	InSync                bool
}

// Slot describes the node to which a node number is assigned. Status is 0 if the number is unused, 1 for a node that is
// joining, 2 for an active node, and 3 for one that is leaving.
type Slot struct {
	Name, Address string
	Status        uint8
}

// Pair gives the two nodes that should hold a shard, by node number. First is the preferred leader.
type Pair struct{ First, Second uint64 }

// Learner names a node that is receiving a copy of a shard, in order to replace the shard's backup.
type Learner struct{ Shard, Node uint64 }
