package admit

// ReleaseEvery is how often Release is to be called while requests are held, in ns.
const ReleaseEvery = 10e6

const (
	// impatientWithin is how soon after a rejection the next request of a connection counts as an immediate retry, in ns.
	impatientWithin = 100e6

	// The budget of immediate rejections: one in so many ns, and a burst.
	rejectionEvery = 5e6
	rejectionBurst = 200

	// From crowd held requests on, every immediate retry is held. Otherwise those that happen to meet no queue would
	// refill the gateway faster than Release allows. That ends once minRoomShare of its calls find room.
	crowd        = 1000
	minRoomShare = 0.15

	// Without room, holds end at a steady pace: thousands of rejections at once would make all other requests late.
	minHold      = 1e9   // ns, as Retry-After says; from then on minPerCall are released at a time
	overdueHold  = 3.5e9 // ns; from then on one in overdueCalls
	maxHold      = 6e9   // ns; from then on all
	minPerCall   = 5
	overdueCalls = 200

	rampPerCall = 8 // more are released with each call that finds room
)

// heldRequest is a request whose rejection is delayed.
type heldRequest struct {
	who   any
	since int64
}

// loadSample is what Arrive has seen since the last call of Release.
type loadSample struct {
	arrivals int
	inFlight int   // sum over the arrivals
	delay    int64 // likewise
}

// holds is the state of the delayed rejections.
type holds struct {
	queue     []heldRequest // oldest first
	sample    loadSample
	rate      int     // arrivals a second, as a moving average
	roomShare float64 // of the calls of Release that found room, as a moving average
	ramp      int     // requests that one call of Release ends while there is room
}

// IsImpatient reports whether a request is an immediate retry. rejected is when its connection's previous request was
// rejected, or 0 if it was not.
func IsImpatient(rejected, arrived int64) bool {
	return rejected != 0 && arrived-rejected < impatientWithin
}

// IsPardoned reports whether the request after a held one counts as new, although the gateway has no room. One in 16
// does, by a random byte, so that no connection is shut out for the whole of a long overload.
func IsPardoned(random byte) bool { return random%16 == 0 }

// mustHold reports whether an immediate retry is held. delay is the time from its arrival to its predicted start.
func mustHold(g *Gate, delay int64) bool {
	crowded := g.Held >= crowd && g.holds.roomShare < minRoomShare
	return g.Held < g.Limits.Held && (crowded || delay > g.Limits.Deadline/4)
}

// reject returns the verdict for work that is rejected on arrival: the given one, or Hold if the budget of immediate
// rejections is used up. The budget slows down the retries that a connection does not reveal: those on new connections,
// on HTTP/2 streams and through proxies.
func reject(g *Gate, class Class, verdict Verdict, now int64) Verdict {
	g.lastRejected = now
	if class == Lines || g.Held >= g.Limits.Held {
		return verdict
	}

	due := max(g.rejectionsDue, now) + rejectionEvery
	if due-now > rejectionBurst*rejectionEvery {
		g.Held++
		return Hold
	}

	g.rejectionsDue = due
	return verdict
}

// EnqueueHeld adds a request with the verdict Hold. If it is the first, the caller must begin to call Release.
func EnqueueHeld(g Gate, who any, now int64) (_ Gate, first bool) {
	first = len(g.holds.queue) == 0
	if first {
		g.holds = holds{}
	}

	g.holds.queue = append(g.holds.queue, heldRequest{who, now})
	return g, first
}

// Released is the result of a call of Release.
type Released struct {
	Who     []any // the requests that get their rejection now
	HasRoom bool  // their next requests do not count as immediate retries
	Last    bool  // no more are queued, so the calls of Release end
}

// Release ends the holds that are due, oldest first.
func Release(g Gate, now int64) (Gate, Released) {
	h := &g.holds
	h.rate += (h.sample.arrivals*(1e9/ReleaseEvery) - h.rate) / 8
	r := Released{HasRoom: hasRoom(&g)}
	h.sample = loadSample{}

	welcome := 0
	h.roomShare -= h.roomShare / 32
	if r.HasRoom {
		h.roomShare += 1.0 / 32
		h.ramp += rampPerCall
		welcome = h.ramp
	} else {
		h.ramp /= 2
	}

	for i, request := range h.queue {
		if i >= max(welcome, pace(now-request.since, len(h.queue))) {
			break
		}
		r.Who = append(r.Who, request.who)
	}

	clear(h.queue[:len(r.Who)])
	h.queue = h.queue[len(r.Who):]
	g.Held -= len(r.Who)
	r.Last = len(h.queue) == 0

	return g, r
}

// pace returns how many of the held requests one call of Release ends without room, by the ns that they have waited.
func pace(waited int64, held int) int {
	switch {
	case waited >= maxHold:
		return held
	case waited >= overdueHold:
		return max(minPerCall, held/overdueCalls)
	case waited >= minHold:
		return minPerCall
	}

	return 0
}

// hasRoom reports whether the gateway should take on more connections. A gateway whose CPUs are the bottleneck is
// fastest with few requests in flight, whose memory stays in the caches. One that mostly waits for slow nodes needs
// many, and its queues show when it has enough.
func hasRoom(g *Gate) bool {
	s := g.holds.sample
	if s.arrivals == 0 {
		s = loadSample{arrivals: 1, inFlight: g.InFlight}
	}

	shortQueue := s.delay/int64(s.arrivals) <= g.Limits.Deadline/80
	fewInFlight := s.inFlight/s.arrivals <= g.Limits.InFlight/6
	mostlyWaits := g.holds.rate < 2*g.Limits.InFlight

	return shortQueue && (fewInFlight || mostlyWaits)
}
