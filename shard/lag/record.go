package lag

// The times of a probation, as multiples of a unit that is one second by default.
const (
	minProbation = 3
	maxProbation = 24
	forgiveAfter = 10 // from the end of a probation, or of a single lapse
)

// Record says how often another machine has failed or been late lately (rule R112). Each such time is a lapse. A single
// lapse is an ordinary fault. A second one begins a probation, which ends once the machine has been prompt for a while.
// Each relapse doubles that time.
type Record struct {
	LapsedAt  int64 // when the latest lapse was last seen to go on; 0 if there has been none
	Probation int64 // for how long after a lapse the machine must be prompt; 0 until the second lapse
	Until     int64 // when the probation ends
}

// NoteLapse records a lapse of something that was awaited since the time began. It may be called for as long as the
// lapse lasts. Like NoteDelay, it counts a fault once, however many messages have met it.
func NoteLapse(r Record, began, now, unit int64) Record {
	ended := r.LapsedAt + r.Probation

	switch {
	case r.LapsedAt == 0 || now-ended > forgiveAfter*unit:
		r.Probation = 0
	case began >= ended:
		r.Probation = min(max(2*r.Probation, minProbation*unit), maxProbation*unit)
	}
	r.LapsedAt = now
	r.Until = now + r.Probation

	return r
}

// OnProbation reports whether a machine has had repeated lapses, and has not been prompt for long enough since.
func OnProbation(r Record, now int64) bool { return now < r.Until }

// IsLapse reports whether a machine alone has made a message wait for too long. limit is the most that a round trip may
// take on quiet machines, and leastDelay the recent delay of the quickest other machine. Machines that are equally slow
// thus have no lapses.
func IsLapse(waited, limit, leastDelay int64) bool {
	return leastDelay < limit && waited > limit+ForMessage(leastDelay)
}
