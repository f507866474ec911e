package admit

// ReleaseEvery is how often Release is to be called while requests are held, in ns.
const ReleaseEvery = 10e6

const (
	// impatientWithin is how soon after a rejection the next request of a connection counts as an immediate retry, in ns.
	impatientWithin = 100e6

	// The rate limit on immediate rejections: one per rejectionEvery ns, with bursts of up to rejectionBurst.
	rejectionEvery = 5e6
	rejectionBurst = 200

	// Once the number of held requests reaches crowd, every immediate retry is held. Otherwise the retries that happen to
	// find no queue would refill the gateway faster than Release allows. This ends once the fraction of Release calls that
	// find spare capacity reaches minRoomShare.
	crowd        = 1000
	minRoomShare = 0.15

	// Without spare capacity, held requests are released at a steady pace, because thousands of simultaneous rejections
	// would make all other requests late.
	minHold      = 1e9   // ns, matching Retry-After; after this long, each call releases minPerCall requests
	overdueHold  = 3.5e9 // ns; after this long, each call releases 1/overdueCalls of the held requests
	maxHold      = 6e9   // ns; after this long, a request is always released
	minPerCall   = 5
	overdueCalls = 200

	rampPerCall = 8 // each call that finds spare capacity releases this many more requests than the last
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
	delay    int64 // sum over the arrivals
}

// holds is the state of the delayed rejections.
type holds struct {
	queue     []heldRequest // oldest first
	sample    loadSample
	rate      int     // moving average of the arrivals per second
	roomShare float64 // moving average of the fraction of Release calls that found spare capacity
	ramp      int     // how many requests one Release call releases while there is spare capacity
}

// IsImpatient reports whether a request is an immediate retry. rejected is when its connection's previous request was
// rejected, or 0 if it was not.
func IsImpatient(rejected, arrived int64) bool {
	return rejected != 0 && arrived-rejected < impatientWithin
}

// IsPardoned reports whether the request that follows a held one is treated as new rather than as a retry, even though
// the gateway has no spare capacity. One in 16 is, chosen by a random byte, so that no connection is shut out for the
// whole of a long overload.
func IsPardoned(random byte) bool { return random%16 == 0 }

// mustHold reports whether an immediate retry is held. delay is the time from its arrival to its predicted start.
func mustHold(g *Gate, delay int64) bool {
	crowded := g.Held >= crowd && g.holds.roomShare < minRoomShare
	return g.Held < g.Limits.Held && (crowded || delay > g.Limits.Deadline/4)
}

// reject returns the verdict for work that is rejected on arrival: the given one, or Hold if the budget of immediate
// rejections is used up. The budget slows down retries that cannot be recognized by their connection: those that arrive
// on new connections, on HTTP/2 streams or through proxies.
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
	HasRoom bool  // the gateway has spare capacity, so these clients' next requests do not count as immediate retries
	Last    bool  // no held requests remain, so the caller stops calling Release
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

// pace returns how many held requests one Release call may release when there is no spare capacity. waited is how long
// the request has been held, in ns.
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
