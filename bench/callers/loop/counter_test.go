package loop

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestCounterChecksTheBalance(t *testing.T) {
	for name, extra := range map[string]int64{"exact": 0, "one is lost": -1, "one counts twice": 1} {
		synctest.Test(t, func(t *testing.T) {
			var account User
			var increments atomic.Int64
			send := func(_ context.Context, operation string, u User) error {
				time.Sleep(time.Millisecond)
				switch {
				case operation == Create:
					account = u
				case operation == Read:
					n, _ := strconv.Atoi(strings.TrimPrefix(account.ID, "bench-"))
					return Check(withCredits(n-firstID, initialCredits-price*(increments.Load()+extra)), u)
				case u.ID == account.ID:
					increments.Add(1)
				}
				return nil
			}

			round := Round{Callers: slices.Repeat([]Caller{send}, 3), Duration: 100 * time.Millisecond}
			samples, err := RunCounter(t.Context(), round)
			if extra == 0 && (err != nil || samples[0].Requests != 300) {
				t.Errorf("%s: got %+v, %v", name, samples, err)
			}
			if extra != 0 && (err == nil || !strings.Contains(err.Error(), "balance after 450 increments")) {
				t.Errorf("%s: got the error %v", name, err)
			}
		})
	}
}
