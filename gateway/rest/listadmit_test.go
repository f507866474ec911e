package rest

import (
	"strings"
	"testing"

	"tandem/gateway/gatewaytest/fake"
	"tandem/router"
	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire"
	"tandem/wire/api"
)

// byIndex is a query that only a search by the index on group serves.
const byIndex = "/api/user/count?filter=group=1+name!=x"

// newCostlyRig returns a rig with one user for byIndex. The nodes end the first frames of a search by indexes with some
// wasted work and an error code.
func newCostlyRig(t *testing.T, wasted int, code wire.Code) *rig {
	r := newRig(t, ample, ample/4)
	r.store.AddIndexes(shard.GroupIndex)
	r.store.Put(shard.Record{ID: "a", Name: "a", Group: 1})
	for _, node := range r.nodes {
		node.SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
			if m.Kind != wire.Search || len(m.Set) == 0 || m.Wasted > 0 {
				return fake.Respond, nil
			}
			return fake.Reject, &wire.Message{Kind: wire.Hits, Shard: m.Set[0], More: true, Wasted: uint64(wasted), Code: code}
		})
	}

	return r
}

func TestTheWorkOfAQueryDecidesItsSlot(t *testing.T) {
	t.Parallel()
	for wasted, want := range map[int]router.Cost{
		1: router.CostNarrow, search.HeavyWork / 4: router.CostHeavy, search.HeavyWork + 1: router.CostScan,
	} {
		r := newCostlyRig(t, wasted, 0)

		// Leave only the expected slots free, and those in which the query begins.
		for cost, slots := range r.service.slots {
			for cost != want && cost != router.CostNarrow && len(slots) < cap(slots) {
				slots <- struct{}{}
			}
		}
		if got := r.Must(200, "GET", byIndex, "").Body; got != `{"count":1}`+"\n" {
			t.Errorf("after wasting %d: got %s", wasted, got)
		}
	}
}

func TestAHeavyQueryWaitsWithoutTheSlotOfALogin(t *testing.T) {
	t.Parallel()
	r := newCostlyRig(t, search.HeavyWork/4, 0)
	for range cap(r.service.slots[router.CostHeavy]) {
		r.service.slots[router.CostHeavy] <- struct{}{}
	}

	done := make(chan int)
	go func() { done <- r.Do("GET", byIndex, "").Status }()
	isWaiting := func() bool {
		hasAsked := false
		for _, node := range r.nodes {
			for _, m := range node.Requests() {
				hasAsked = hasAsked || m.Kind == wire.Search
			}
		}
		return hasAsked && len(r.service.slots[router.CostNarrow]) == 0
	}
	if !fake.Eventually(isWaiting) {
		t.Error("the query kept its first slot")
	}

	select {
	case status := <-done:
		t.Fatalf("got %d without a slot", status)
	case <-r.service.slots[router.CostHeavy]:
	}
	if status := <-done; status != 200 {
		t.Errorf("got %d once a slot was free", status)
	}
}

func TestAQueryThatForbidsScansMayTakeOneThatIsCheaper(t *testing.T) {
	t.Parallel()
	r := newCostlyRig(t, 1, wire.TooMany)

	got := r.Must(200, "GET", byIndex+"&scan=false", "")
	if reason := got.Header.Get(api.ScanHeader); got.Body != `{"count":1}`+"\n" || !strings.HasPrefix(reason, "too_broad") {
		t.Errorf("got %s with the reason %q", got.Body, reason)
	}
	if metrics := r.Must(200, "GET", "/metrics", "").Body; !strings.Contains(metrics, `{reason="too_broad"} 1`) {
		t.Error("the scan was not counted")
	}
}
