package admit

const (
	// overloadLasts is how long a gate stays overloaded after a backlog, in ns. It outlasts Retry-After, during which
	// the rejected clients are away.
	overloadLasts = 2e9

	// perRejection is how much each rejection prolongs an overload, in ns. So shedding 100 requests a second keeps it
	// up, but the few rejections that a slow machine causes do not.
	perRejection = 10e6
)

// backlog is what a gate knows about its overload.
type backlog struct {
	recent          float64 // about how many requests reached the machine in the last Limits.Deadline
	countedAt       int64
	overloadedUntil int64
}

// IsOverloaded reports whether the gate ignores Ticket.Patience. Work that it admits meanwhile should then end at
// Ticket.Deadline.
func IsOverloaded(g *Gate, now int64) bool { return now < g.backlog.overloadedUntil }

// watchBacklog counts a request that reached the machine age ns ago. A stall makes requests as late as an overload
// does, but leaves few of them waiting. So the gate is overloaded only if half of Limits.InFlight are queued, or if as
// many are unfinished and they arrive fast enough to have gathered within one deadline.
func watchBacklog(g *Gate, class Class, age, now int64) {
	if class == Lines { // their batch has been counted
		return
	}

	// The requests that are read at once after a stall have arrived over its whole length, so old ones count less.
	b, window := &g.backlog, float64(g.Limits.Deadline)
	b.recent *= max(0, 1-float64(now-b.countedAt)/window)
	b.recent += window / max(float64(age), window)
	b.countedAt = now

	queued := g.Held - g.Queued[Lines]
	for _, n := range g.Queued {
		queued += n
	}
	unread := b.recent * min(float64(age)/window, 1) // by Little's law
	unfinished := float64(queued+g.InFlight) + unread

	if max(float64(queued), min(unfinished, b.recent)) >= float64(g.Limits.InFlight)/2 {
		b.overloadedUntil = now + overloadLasts
	}
}

// noteRejection records that Arrive has rejected a ticket. One without patience may only have met a short stall.
func noteRejection(g *Gate, t *Ticket, now int64) {
	g.lastRejected = now
	if t.Patience > 0 {
		g.backlog.overloadedUntil = min(max(g.backlog.overloadedUntil, now)+perRejection, now+overloadLasts)
	}
}
