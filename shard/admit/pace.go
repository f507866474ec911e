package admit

import "time"

const (
	// A response that takes longer than slowResponse lengthens the interval by paceStep, and a faster one shortens it.
	slowResponse = int64(40 * time.Millisecond)
	paceStep     = int64(50 * time.Millisecond)
	maxInterval  = int64(150 * time.Millisecond) // leaves an attempt 100 ms of the latency budget
	minInterval  = int64(10 * time.Millisecond)

	// Pacing ends this long after the last refusal or very slow response, because a slow disk or network also makes
	// responses slow.
	verySlowResponse = int64(100 * time.Millisecond)
	paceFor          = int64(10 * time.Second)
)

// Pace spaces out a direct client's requests to a node that has refused one as overdue. The requests then leave
// in bursts, which share system calls at both ends, and wait in the client instead of expiring in the node's queue.
// The zero value delays nothing.
type Pace struct {
	interval int64 // between bursts
	first    int64 // the time of the first burst with this interval
	adjusted int64 // when the interval was set
	until    int64 // when pacing ends
}

// NextBurst returns when a request that is ready now may be sent.
func NextBurst(p *Pace, now int64) int64 {
	if p == nil || p.interval == 0 || now >= p.until {
		return now
	}
	if now <= p.first {
		return p.first
	}
	return now + p.interval - (now-p.first)%p.interval
}

// Adjust returns the pace after the response to a request that was sent at the given time. The interval changes once
// per round trip, so one stall counts once, however many requests it delays.
func Adjust(p Pace, sent, now int64, refused bool) Pace {
	if now >= p.until {
		p = Pace{}
	}

	took := now - sent
	isPacing := p.interval > 0
	if refused || (isPacing && took > verySlowResponse) {
		p.until = now + paceFor
	}
	if sent < p.adjusted || (!isPacing && !refused) {
		return p
	}

	p.first = NextBurst(&p, now) // requests are already waiting for that burst
	p.adjusted = now
	if refused || took > slowResponse {
		p.interval = min(p.interval+paceStep, maxInterval)
	} else {
		p.interval -= p.interval / 8
	}

	if p.interval < minInterval {
		return Pace{}
	}
	return p
}
