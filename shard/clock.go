package shard

// The nodes share one clock, on which writes expire (rule R118). Each counts it on its own boot-time clock, and moves
// it forward to any later reading from a peer. Nothing else is assumed: it may stop or jump, which can only
// delay or refuse a write. Readings are in ns.

const (
	// ClockOrigin is the reading with which a new store starts. It exceeds any uptime, so that no time on a boot-time
	// clock passes for a recent reading.
	ClockOrigin = 1_000_000_000 * second

	// SaveClockEvery is the time between two saves of a node's reading.
	SaveClockEvery = 2 * second

	// WriteLife is how long after its first attempt a write without a stamp may start. The rest of RememberFor allows
	// for a leader whose reading is behind the writer's.
	WriteLife = RememberFor / 10 * 9
)

// SavedClock is a reading of the cluster's clock, with what the machine's own clocks showed at that moment.
type SavedClock struct {
	Reading int64 `json:"reading"`
	Uptime  int64 `json:"uptime"`
	Wall    int64 `json:"wall"`
}

// ResumeClock returns the reading with which a process starts. saved is zero for a new store.
//
// The time since the save counts only as far as both of the machine's clocks show it. Otherwise a store that has moved
// to a machine with a longer uptime would make the clock leap, which expires the writes of the whole cluster.
func ResumeClock(saved SavedClock, uptime, wall int64) int64 {
	if saved.Reading == 0 {
		return ClockOrigin
	}

	elapsed := min(uptime-saved.Uptime, wall-saved.Wall)
	if elapsed < 0 { // as after a reboot; the former process may have run until its next save was due
		elapsed = SaveClockEvery
	}

	return saved.Reading + elapsed
}

// Period is the readings between which an attempt of a write may start.
type Period struct{ Earliest, Deadline int64 }

// PeriodOf returns the period of an attempt that should start by a deadline. expiry is that of the write, which is the
// same in all its attempts. abandoned is the latest deadline of the unanswered attempts that the writer takes for
// expired, or 0.
//
// No leader can execute two attempts: all periods lie within the time for which it remembers the first (rule R18). And
// one that rejects this attempt can no longer start the abandoned ones (rule R20).
func PeriodOf(expiry, deadline, abandoned int64) Period {
	return Period{Earliest: max(expiry-RememberFor, abandoned+1), Deadline: min(deadline, expiry)}
}
