package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tandem/gateway/gatewaytest/fake"
	"tandem/router"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/api"
)

func TestOneCallerReusesOneWave(t *testing.T) {
	l, waves := newLimits(t.Context(), 4, 1), map[*router.Wave]bool{}
	for range 10 {
		held, w, err := take(t.Context(), t.Context(), slotClaim(l, 0), time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		w = router.NextWave(w, 1)
		waves[w] = true
		giveBack(held, w)
	}
	if len(waves) != 1 {
		t.Errorf("used %d waves", len(waves))
	}
}

// takeAll meets a claim as often as the limits allow, in virtual time.
func takeAll(t *testing.T, c claim) (held []grant) {
	for {
		g, _, err := take(t.Context(), t.Context(), c, maxQueueWait)
		if err != nil {
			if !errors.Is(err, ErrUnavailable) || errors.Is(err, ErrUncertain) {
				t.Errorf("without room: got %v", err)
			}
			return held
		}
		held = append(held, g)
	}
}

func updateOf(id string, bytes int) *Op {
	return new(OpUpdate(id, Patch{Name: new(strings.Repeat("x", bytes))}))
}

var testLayout = shard.Layout{Nodes: 3, Shards: defaultShards}

func TestLargeRequestsAreLimitedByTheirSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLimits(t.Context(), defaultMaxInFlight, defaultShards)
		page := func(users uint64) claim {
			c, _ := queryClaim(l, &router.Job{Cost: router.CostPage}, &api.ListQuery{Limit: users})
			return c
		}

		for name, c := range map[string]struct {
			claim claim
			want  int
		}{
			"writes of 1.5 KB": {claimOf(l, testLayout, updateOf("a", 1500)), 42},
			"writes of 16 KB":  {claimOf(l, testLayout, updateOf("a", 16000)), 4},
			"pages of 20":      {page(20), 62},
			"pages of 1000":    {page(1000), 4},
		} {
			held := takeAll(t, c.claim)
			if len(held) != c.want {
				t.Errorf("%s: %d are in flight, want %d", name, len(held), c.want)
			}
			for _, g := range held {
				giveBack(g, nil)
			}
		}
		drain(l) // blocks if anything has leaked
	})
}

func TestShardsThatHangLeaveRoomForTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLimits(t.Context(), defaultMaxInFlight, defaultShards)
		total, hangs := 0, map[int]bool{}
		for n := 0; len(hangs) < defaultShards; n++ {
			id := fmt.Sprint("u", n)
			s, _ := shard.ShardOf(testLayout, id)
			if hangs[s] {
				continue
			}

			large := len(takeAll(t, claimOf(l, testLayout, updateOf(id, 16000))))
			small := len(takeAll(t, claimOf(l, testLayout, updateOf(id, 10))))
			if large == 0 || small == 0 {
				t.Errorf("beside %d shards that hang, there is room for %d large and %d small writes", len(hangs), large, small)
			}
			total, hangs[s] = total+large+small, true
		}

		if total += len(takeAll(t, slotClaim(l, defaultShards))); total != defaultMaxInFlight {
			t.Errorf("%d requests are in flight, want %d", total, defaultMaxInFlight)
		}
	})
}

func TestClosingEndsAWaitForRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := slotClaim(newLimits(t.Context(), 1, 1), 0)
		takeAll(t, c)

		life, end := context.WithTimeout(t.Context(), time.Second)
		defer end()
		if _, _, err := take(t.Context(), life, c, time.Hour); !errors.Is(err, ErrClosed) {
			t.Errorf("got %v", err)
		}
	})
}

func TestTheDeadlineBeginsAfterTheWaitForRoom(t *testing.T) {
	t.Parallel()
	store, nodes, members := fake.StartCluster(t)
	c := connectToFakes(t, store, func() any { return members })
	for _, node := range nodes {
		node.SetHook(func(*wire.Message) (fake.Action, *wire.Message) { return fake.Silent, nil })
	}

	const deadline = 200 * time.Millisecond
	direct := c.transport.(directTransport)
	hasty := *direct.router.Load()
	hasty.Config.Deadline, hasty.Config.Patience = deadline, 0
	direct.router.Store(&hasty)

	direct.limits = newLimits(t.Context(), 1, store.Layout.Shards)
	direct.limits.shared <- struct{}{}
	freed := make(chan time.Time, 1)
	time.AfterFunc(deadline, func() {
		freed <- time.Now()
		<-direct.limits.shared
	})
	_, err := direct.do(t.Context(), OpDelete("a"))
	if tried := time.Since(<-freed); err == nil || tried < deadline*9/10 {
		t.Errorf("got %v after trying for %v", err, tried)
	}
}

func TestAQueryWaitsOnlyForThoseOfItsOwnCost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLimits(t.Context(), defaultMaxInFlight, defaultShards)
		for _, cost := range []router.Cost{router.CostScan, router.CostHeavy, router.CostList, router.CostNarrow} {
			c, _ := queryClaim(l, &router.Job{Cost: cost}, &api.ListQuery{Limit: 20})
			if held := takeAll(t, c); len(held) == 0 || (cost >= router.CostHeavy && len(held) != maxScans) {
				t.Errorf("beside all the dearer queries that fit, %d of the cost %d are in flight", len(held), cost)
			}
		}
	})
}
