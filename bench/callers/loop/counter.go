package loop

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"time"
)

// Increment takes 5 from an account's attribute credits, on condition that it has that many.
const Increment = "increment"

const (
	price          = 5                 // the callers' requests are constants that repeat it
	initialCredits = 1_000_000_000_000 // no run spends them all
)

// RunCounter lets all callers increment one new account. It fails unless the final balance matches the increments that
// were acknowledged. It uses only a round's Callers, Duration and Servers.
func RunCounter(ctx context.Context, r Round) ([]Sample, error) {
	p := phase{operation: Increment, callers: r.Callers, base: idsPerRound * rand.IntN(idRanges), last: math.MaxInt}
	if err := r.Callers[0](ctx, Create, withCredits(p.base, initialCredits)); err != nil {
		return nil, fmt.Errorf("create the account: %w", err)
	}

	p.duration = min(r.Duration/2, maxWarmUp)
	warmUp, err := measure(ctx, p, r.Servers)
	if err != nil || warmUp.Failed > 0 {
		return nil, cmp.Or(err, fmt.Errorf("%w: %d increments failed: %s", ErrWarmUp, warmUp.Failed, warmUp.Failure))
	}

	time.Sleep(rest)
	p.duration = r.Duration
	s, err := measure(ctx, p, r.Servers)
	if err != nil || s.Failed > 0 { // a failed increment may or may not have counted
		return []Sample{s}, err
	}

	acknowledged := int64(warmUp.Requests + s.Requests)
	if err := r.Callers[0](ctx, Read, withCredits(p.base, initialCredits-price*acknowledged)); err != nil {
		return nil, fmt.Errorf("check the balance after %d increments: %w", acknowledged, err)
	}
	return []Sample{s}, nil
}

// withCredits returns the n-th account with a balance, at the place where jsonb would sort its key.
func withCredits(n int, credits int64) User {
	const nextKey = `"customer":`
	before, after, _ := bytes.Cut(AppendAccount(nil, uint64(n), 0), []byte(nextKey))
	attributes := fmt.Appendf(nil, `%s"credits":%d,%s%s`, before, credits, nextKey, after)
	return asAccount(SmallUser(n, 0), attributes, 0)
}
