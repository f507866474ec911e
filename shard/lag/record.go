package lag

// The times of a probation, in tenths of a unit that is one second by default.
const (
	// A lapse by itself costs requests one takeover, which is within their budget. Only lapses that are this close
	// lengthen the waits (see NoteDelay), or meet a shard that is still recovering from the last one.
	repeatWithin = 15

	minProbation = 30
	maxProbation = 240
	forgiveAfter = 100 // each such time without a probation halves the next one
)

// Record says how often another machine has failed or been late lately (rule R112). Each such time is a lapse. A single
// lapse is an ordinary fault. One that closely follows another begins a probation, which ends once that has not
// happened for a while.
type Record struct {
	LapsedAt   int64 // when the latest lapse was last seen to go on; 0 if there has been none
	RepeatedAt int64 // the same for the latest lapse that closely followed another
	Recurs     bool  // the latest lapse was not the first for a while, whether or not it followed closely
	Probation  int64 // the length of the latest probation, counted from RepeatedAt
	Until      int64 // when it ends
}

// NoteLapse records a lapse of something that was awaited since the time began. It may be called for as long as the
// lapse lasts. Like NoteDelay, it counts a fault once, however many messages have met it.
func NoteLapse(r Record, began, now, unit int64) Record {
	tenth := unit / 10
	ended := r.RepeatedAt + r.Probation

	isClose := r.LapsedAt > 0 && now-r.LapsedAt <= repeatWithin*tenth
	isNew := began >= r.LapsedAt || !isClose
	if isNew {
		r.Recurs = r.LapsedAt > 0 && now-max(r.LapsedAt, ended) <= forgiveAfter*tenth
	}

	repeats := isClose && (isNew || r.RepeatedAt == r.LapsedAt)
	r.LapsedAt = now
	if !repeats {
		return r
	}

	if now >= ended {
		halvings := (now - ended) / (forgiveAfter * tenth)
		r.Probation = min(max(2*r.Probation>>halvings, minProbation*tenth), maxProbation*tenth)
	}
	r.RepeatedAt = now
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
