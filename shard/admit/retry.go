package admit

const (
	retryPrice     = 10 // finished requests pay for one optional retry
	maxRetryCredit = 100 * retryPrice

	// impatientWithin is how soon after a rejection the next request of a connection counts as an immediate retry, in ns.
	impatientWithin = 100e6

	// A held request is looked at again after between these many ns.
	minHoldStep = 650e6
	maxHoldStep = 850e6

	crowd       = 6000  // held requests that stand for a whole deadline of work
	holdPerHeld = 500e3 // ns; a hold lasts so long for each request that is held
	maxHold     = 1.3e9 // two steps. A client that times out reconnects, which costs more than a rejection
	calmAfter   = 120e6 // ns without a rejection after which an overload is over
)

// SpendRetry reports whether the budget allows an optional retry, and charges for it.
func SpendRetry(g Gate) (Gate, bool) {
	if g.retryCredit < retryPrice {
		return g, false
	}

	g.retryCredit -= retryPrice
	return g, true
}

// IsImpatient reports whether a request is an immediate retry. rejected is when its connection's previous request was
// rejected, or 0 if it was not.
func IsImpatient(rejected, arrived int64) bool {
	return rejected != 0 && arrived-rejected < impatientWithin
}

// retryDelay returns the delay up to which an immediate retry is served like any request. It shrinks as more are held:
// they cannot all be served anyway, and a short queue serves the others sooner and at less cost.
func retryDelay(deadline int64, held int) int64 {
	return max(deadline/2-int64(held)*deadline/crowd, deadline/16)
}

// queueDelay returns the delay up to which any request is served. It shrinks under a standing overload,
// where a long queue only adds latency. It also costs throughput, as the memory of
// connections that wait for long leaves the CPU's caches.
func queueDelay(deadline int64, held int) int64 {
	return max(deadline-int64(held)*2*deadline/crowd, deadline/5)
}

// IsPardoned reports whether the request after a held one counts as new. One in 16 does, by a random byte, so that no
// connection is shut out for the whole of an overload.
func IsPardoned(random byte) bool { return random%16 == 0 }

// HoldStep returns how many ns a held request waits before each call of Release. A random byte spreads clients that were
// rejected together.
func HoldStep(random byte) int64 { return minHoldStep + (maxHoldStep-minHoldStep)*int64(random)/255 }

// Release reports whether a request that has been held since a time may have its rejection now, and ends the hold then.
// If forced, it does so in any case.
func Release(g Gate, since, now int64, forced bool) (Gate, bool) {
	served := now-since >= min(int64(g.Held)*holdPerHeld, maxHold)
	if !forced && !served && now-g.lastRejected < calmAfter {
		return g, false
	}

	g.Held--
	return g, true
}
