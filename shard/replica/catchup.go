package replica

// CatchUp tracks whether a repair from the WAL gains on the shard's new writes (rule R17). It is judged in rounds of
// some pieces; a round is lost if the new writes are more than half of those that were sent.
type CatchUp struct {
	Pieces        int    // of this round
	Fed, Applied  uint64 // LSNs when this round began
	Lost          int    // rounds in a row
	Urgent        bool   // the repair goes before others, without pauses
	Throttled     bool   // and the shard's writes go to the disk only every ThrottleFor
	Holds         bool   // they are held back now
	NextAdmission int64  // ns
}

// The limits of a catch-up.
const (
	roundPieces   = 16
	urgentAfter   = 2 // lost rounds
	throttleAfter = 5

	// ThrottleFor is the time in ns between two admissions of a throttled shard's writes. Each admits MaxPending at
	// most, which a few pieces hold.
	ThrottleFor = 20 * 1000 * 1000
)

// judgeCatchUp counts a piece that was sent, and judges the round if that is over.
func judgeCatchUp(r *State) CatchUp {
	c := r.Repair.CatchUp
	if r.Repair.Fed < c.Fed { // a snapshot follows
		return CatchUp{}
	}

	if c.Pieces == roundPieces {
		c.Pieces = 0
		c.Lost++
		if 2*(r.Log.Applied-c.Applied) <= r.Repair.Fed-c.Fed {
			c.Lost = 0
		}
		c.Urgent = c.Urgent || c.Lost >= urgentAfter
		c.Throttled = c.Throttled || c.Lost >= throttleAfter
	}

	if c.Pieces == 0 {
		c.Fed, c.Applied = r.Repair.Fed, r.Log.Applied
	}
	c.Pieces++

	return c
}

// throttle decides whether new writes wait now. They do not wait for a backup that could not be admitted anyway.
func throttle(r *State, now int64) CatchUp {
	c := r.Repair.CatchUp

	c.Holds = c.Throttled && now < c.NextAdmission && now < r.LeaseUntil && now >= r.Leading.BackoffUntil
	if !c.Holds {
		c.NextAdmission = now + ThrottleFor
	}

	return c
}
