package admit

const (
	retryPrice     = 10 // the credit that one retry costs; each finished request earns 1
	maxRetryCredit = 100 * retryPrice
)

// SpendRetry reports whether the retry budget allows one more retry, and if so deducts it from the budget.
func SpendRetry(g Gate) (Gate, bool) {
	if g.retryCredit < retryPrice {
		return g, false
	}

	g.retryCredit -= retryPrice
	return g, true
}
