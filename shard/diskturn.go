package shard

// DiskTurn is one iteration of a loop that writes files, between two waits for work (rule R12). Times are in ns on the
// node's clock. The zero value means that the loop is idle.
type DiskTurn struct {
	Began    int64
	Blocking int64 // since when a request has been waiting for this iteration; 0 if none is
}

// WatchTurn records when a turn begins to block a request. queued means that a request is waiting in the loop's queue.
// The turn's duration counts against the disk only from then on: background work that delays no request is no reason
// for a takeover, however long it takes.
func WatchTurn(turn DiskTurn, queued bool, now int64) DiskTurn {
	if turn.Began > 0 && turn.Blocking == 0 && queued {
		turn.Blocking = now
	}

	return turn
}

// BlockingSince returns the earliest time since which one of the turns has blocked a request, or 0 if none does. The
// result is the start time to pass to JudgeWrites.
func BlockingSince(turns []DiskTurn) int64 {
	since := int64(0)
	for _, turn := range turns {
		if turn.Blocking > 0 && (since == 0 || turn.Blocking < since) {
			since = turn.Blocking
		}
	}

	return since
}
