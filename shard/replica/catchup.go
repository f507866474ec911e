package replica

import "time"

// CatchUp tracks whether a repair from the WAL is catching up with the shard's new writes (rule R17). Progress is
// measured in rounds of roundChunks chunks. A round is lost if the shard accepted more than half as many new writes as
// the repair sent.
type CatchUp struct {
	Chunks        int    // chunks of repair data that were sent in the current round
	Sent, Applied uint64 // Repair.Sent and Log.Applied when this round began
	Lost          int    // number of consecutive rounds in which the repair was too slow ("lost" rounds)
	Urgent        bool   // the repair has priority over others and runs without pauses
	Throttled     bool   // the shard's new writes go to the disk only every ThrottleFor; implies Urgent
	Holds         bool   // new writes are being held back right now
	NextAdmission int64  // when held-back writes are next let through, in ns
}

const (
	roundChunks   = 16 // chunks of repair data in a round
	urgentAfter   = 2  // a repair gets priority once it has been too slow for this many rounds in a row
	throttleAfter = 5  // new writes are throttled once the repair has been too slow for this many rounds in a row

	// ThrottleFor is the interval at which a throttled shard lets its new writes through. At most MaxPending
	// writes pass each time, few enough for the repair to send in a few chunks.
	ThrottleFor = int64(20 * time.Millisecond)
)

// trackCatchUp counts a repair chunk that was sent. At the end of a round of chunks, it records whether the repair
// gained on the new writes, and raises the repair's priority after too many lost rounds.
func trackCatchUp(r *State) {
	c := &r.Repair.CatchUp
	if r.Repair.Sent < c.Sent { // the repair has fallen back to a snapshot
		*c = CatchUp{}
		return
	}

	if c.Chunks == roundChunks {
		c.Chunks = 0
		c.Lost++
		written, sent := r.Log.Applied-c.Applied, r.Repair.Sent-c.Sent
		if 2*written <= sent {
			c.Lost = 0
		}
		c.Urgent = c.Urgent || c.Lost >= urgentAfter
		c.Throttled = c.Throttled || c.Lost >= throttleAfter
	}

	if c.Chunks == 0 {
		c.Sent = r.Repair.Sent
		c.Applied = r.Log.Applied
	}
	c.Chunks++
}

// throttle decides whether new writes must be held back now, so that a repair can catch up. Writes are held back only
// if the backup could be readmitted now: it grants leases, and is not kept out.
func throttle(r *State, now int64) {
	c := &r.Repair.CatchUp

	mayReturn := grantsLeases(r, now) && !r.KeptOut
	c.Holds = c.Throttled && now < c.NextAdmission && mayReturn
	if !c.Holds {
		c.NextAdmission = now + ThrottleFor
	}
}
