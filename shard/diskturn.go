package shard

// DiskTurn is what a loop that writes files does between two waits for work (rule R12). Times are in ns on the node's
// clock; the zero value is a loop that waits.
type DiskTurn struct {
	Began    int64
	Blocking int64 // since when a request has waited for this turn; 0 while none does
}

// WatchTurn returns a turn as of now. queued tells whether a request waits in the loop's queue. Background work counts
// against the disk only from then on: work that delays nobody is no reason for a takeover, however long it takes.
func WatchTurn(turn DiskTurn, queued bool, now int64) DiskTurn {
	if turn.Began > 0 && turn.Blocking == 0 && queued {
		turn.Blocking = now
	}
	return turn
}

// BlockingSince returns since when the first of some turns has blocked a request, for JudgeDisk; 0 if none does.
func BlockingSince(turns []DiskTurn) int64 {
	since := int64(0)
	for _, turn := range turns {
		if turn.Blocking > 0 && (since == 0 || turn.Blocking < since) {
			since = turn.Blocking
		}
	}
	return since
}
