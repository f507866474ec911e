package diskhealth

// Turn is one iteration of a loop that writes files, between two waits for work (rule R12). Times are in ns on the
// node's clock. The zero value means that the loop is idle.
type Turn struct {
	Began    int64
	Blocking int64 // when a request began to wait for this iteration to end; 0 if none is waiting
}

// WatchTurn records when a loop iteration (turn) begins to block a request. queued means that a request is waiting in
// the loop's queue. Only the time from then on counts towards a slow disk: background work that delays no request is no
// reason for a takeover, however long it takes.
func WatchTurn(turn Turn, queued bool, now int64) Turn {
	if turn.Began > 0 && turn.Blocking == 0 && queued {
		turn.Blocking = now
	}

	return turn
}

// BlockingSince returns the earliest time at which one of the loop iterations in turns began to block a request, or 0
// if none is blocking. The result is the start time to pass to JudgeWrites.
func BlockingSince(turns []Turn) int64 {
	since := int64(0)
	for _, turn := range turns {
		if turn.Blocking > 0 && (since == 0 || turn.Blocking < since) {
			since = turn.Blocking
		}
	}

	return since
}
