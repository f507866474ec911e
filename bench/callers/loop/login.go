package loop

import (
	"context"
	"math"
)

// Login is a Read by the user's unique email.
const Login = "login"

// Account returns the n-th of the accounts that RunLogins expects.
func Account(n int) User { return asAccount(SmallUser(n, 0), AppendAccount(nil, uint64(n), 0), 0) }

// RunLogins warms up, and measures logins of random accounts. The cluster must have the round's Users already.
func RunLogins(ctx context.Context, r Round) (Sample, error) {
	p := phase{operation: Login, duration: min(r.Duration/2, maxWarmUp), callers: r.Callers, accounts: true,
		last: math.MaxInt, versions: make([]int, r.Users)}
	if s, err := measure(ctx, p, r.Servers); err != nil || s.Failed > 0 {
		return s, err
	}

	p.duration = r.Duration
	return measure(ctx, p, r.Servers)
}
