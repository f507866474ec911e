package shard

// lsnJump is the minimum by which an accepted loss advances a shard's LSN.
const lsnJump = 1 << 20

// AcceptedPosition returns where the log of a corrupt replica on the given node ends after "node accept-loss". last is
// its last known write. After the jump the other replica's log cannot match this one, so that replica gets a snapshot.
// The jump differs by node: if both nodes of a pair accept the loss, their replicas may hold different users, and must
// not end up at the same position.
func AcceptedPosition(last Position, node int) Position {
	jump := lsnJump * uint64(max(node, 0)+1)

	return Position{Epoch: max(last.Epoch, InitialEpoch), LSN: last.LSN + jump}
}

// IsSalvaged reports whether a log that ends at the LSN last has had no write since "node accept-loss". Its history
// then consists of the AcceptedPosition alone.
func IsSalvaged(history []Position, last uint64) bool {
	return len(history) == 1 && history[0].LSN == last && last >= lsnJump
}
