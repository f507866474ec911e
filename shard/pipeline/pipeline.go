package pipeline

import "time"

// MaxWrites is the max number of writes in flight.
const MaxWrites = 4

const (
	// interval is the average time between two writes, in ns, below which they stop overlapping. It keeps the WAL within
	// half of the 3,000 writes a second that common cloud volumes allow.
	interval = int64(700 * time.Microsecond)

	// burst is how far, in ns, the writes may run ahead of that pace.
	burst = 2 * MaxWrites * interval
)

// State describes the writes in flight. The zero value has none. Times are in ns on the node's clock.
type State struct {
	InFlight int // writes that have started and do not count as stored yet

	finished  uint  // bit i is set if the disk has finished the write i places after the oldest
	exclusive bool  // the latest write may overlap no other
	pacedTo   int64 // when the next write would start at a steady pace
	typical   int64 // estimates the lower quartile of the writes' durations, which a busy CPU hardly affects
}

// MayStart reports whether a write may start now. If not, the caller must wait for one to finish.
//
// A write that holds the only copy of something must be exclusive. It then proves to recovery that all earlier writes
// were durable, and the next write proves the same of it, so the loss of any of them cannot pass as a torn tail.
func MayStart(s State, exclusive bool, now int64) bool {
	if s.InFlight == 0 {
		return true
	}

	mayOverlap := !exclusive && !s.exclusive
	withinPace := s.pacedTo-now < burst

	return mayOverlap && s.InFlight < MaxWrites && withinPace
}

// Start records the start of a write that MayStart has allowed.
func Start(s State, exclusive bool, now int64) State {
	s.InFlight++
	s.exclusive = exclusive
	s.pacedTo = min(max(s.pacedTo, now), now+burst) + interval

	return s
}

// Finish records that the disk has finished a write, which is at the given place after the oldest in flight. It returns
// how many of the oldest writes now count as stored. None does before all earlier ones, because recovery ends the log
// at the first gap.
func Finish(s State, place int, took int64) (_ State, stored int) {
	// A step down is three times a step up, so the estimate settles where a quarter of the writes are faster.
	const step = interval / 64
	if took > s.typical {
		s.typical = min(s.typical+step, 2*interval)
	} else {
		s.typical -= 3 * step
	}

	s.finished |= 1 << place
	for s.finished&1 == 1 { // the oldest has finished
		s.finished >>= 1
		stored++
	}
	s.InFlight -= stored

	return s, stored
}

// Inline reports whether the caller should make the next write itself. On a fast disk, handing a write to another
// thread costs more than waiting for it.
func Inline(s State) bool { return s.InFlight == 0 && s.typical < interval }
