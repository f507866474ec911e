package admit

const (
	retryPrice     = 10 // this many finished requests earn one optional retry
	maxRetryCredit = 100 * retryPrice
)

// SpendRetry reports whether the budget allows an optional retry, and charges for it.
func SpendRetry(g Gate) (Gate, bool) {
	if g.retryCredit < retryPrice {
		return g, false
	}

	g.retryCredit -= retryPrice
	return g, true
}
