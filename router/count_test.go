package router

import (
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"testing"

	"tandem/gateway/gatewaytest/fake"
	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire"
)

// An unresponsive node is excluded immediately. If a node rejects a request for several shards, the request is first
// split by shard, and the node is excluded only for the shards that it rejects again.
func TestExclude(t *testing.T) {
	l, views := shard.Layout{Nodes: 3, Shards: 6}, []shard.View{}
	for s := range l.Shards {
		views = append(views, ledByBoth(l, s, shard.InitialView(l, s)))
	}
	cover, excluded := []int{0, 2, 0, 0, 2, 0}, NewExclusions()
	all := []uint64{0, 1, 2, 3, 4, 5}
	frames := planCount(views, cover, all, excluded.split, shard.Filter{}, 0)
	if len(frames) != 2 || !slices.Equal(frames[0].message.Set, []uint64{0, 2, 3, 5}) {
		t.Fatalf("got frames %+v, want 2, the first for shards 0, 2, 3 and 5", frames)
	}
	Exclude(excluded, frames[1], classified{ErrNotAttempted, []error{errLink, errPersistent}})
	Exclude(excluded, frames[0], ErrNotAttempted)
	if !excluded.unresponsive[2] || !excluded.unreachable[2] || excluded.unresponsive[0] || len(excluded.rejected) > 0 {
		t.Fatalf("got %+v, want only node 2 excluded, as unreachable", excluded)
	}
	frames = planCount(views, []int{0, 1, 0, 0, 1, 0}, all, excluded.split, shard.Filter{}, 0)
	if len(frames) != 5 {
		t.Fatalf("after the split: got frames %+v, want 5", frames)
	}
	Exclude(excluded, frames[2], classified{ErrNotAttempted, []error{errPersistent}})
	page := NodeFrame{node: 1, message: &wire.Message{Kind: wire.List, Shard: 4}}
	Exclude(excluded, page, ErrNotAttempted)
	want := map[[2]int]bool{{0, 2}: true, {1, 4}: true}
	if !maps.Equal(excluded.rejected, want) || !excluded.stuck[[2]int{0, 2}] || excluded.stuck[[2]int{1, 4}] ||
		excluded.split[1] != unsplit {
		t.Errorf("got %+v, want rejected = %v, only node 0 stuck, and node 1 not split", excluded, want)
	}
}

func TestCountReturnsToAnUnresponsiveNodeIfItsPeerIsStuck(t *testing.T) {
	r := newUniqueRig(t, ample)
	r.store.Fill(100)
	r.nodes[1].SetHook(func(*wire.Message) (fake.Action, *wire.Message) {
		return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.Stuck, Text: "corrupt"}
	})
	excluded := NewExclusions()
	excluded.unresponsive[0] = true

	if got, err := CountAll(r.router, shard.Filter{}, excluded, 0, host.Clock()+int64(ample), nil); got.Total != 100 {
		t.Errorf("counted %d users, %v, want 100", got.Total, err)
	}
}

// On slow disks, the shards of a node that returns are readmitted one after another, and each pauses meanwhile.
func TestALateCountNeedsNoMomentAtWhichAllShardsServe(t *testing.T) {
	r := newUniqueRig(t, ample)
	r.store.Fill(100)

	var rejections atomic.Uint64
	for _, node := range r.nodes {
		node.SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
			paused := rejections.Load() / 4 % uint64(r.router.Layout.Shards)
			if m.Kind != wire.Count || !slices.Contains(m.Set, paused) {
				return fake.Respond, nil
			}
			rejections.Add(1)
			return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.Unavailable, Text: "being readmitted"}
		})
	}
	excluded := NewExclusions()
	excluded.isLate = true

	if got, err := CountAll(r.router, shard.Filter{}, excluded, 0, host.Clock()+int64(ample), nil); got.Total != 100 {
		t.Errorf("counted %d users, %v, want 100", got.Total, err)
	}
}

func TestCountWaitsUntilTheBackupOfAnUnreachableLeaderIsStuck(t *testing.T) {
	const hopeful = 20
	r := newUniqueRig(t, ample)
	r.store.SetViews(fake.Without(1))
	r.nodes[2].SendViews(r.store.Current())
	if !fake.Eventually(func() bool { return !r.router.Views.Load().Views[0].InSync }) {
		t.Fatal("the router did not learn the views")
	}
	r.nodes[0].Stop()

	var refusals atomic.Uint64
	r.nodes[1].SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
		refusal := &wire.Message{Kind: wire.Error, Code: wire.Unavailable, Text: "this replica is not in sync"}
		if m.Kind != wire.Count {
			return fake.Respond, nil
		}
		if refusals.Add(1) > hopeful {
			refusal.Code = wire.Stuck
		}
		return fake.Reject, refusal
	})
	excluded := NewExclusions()
	excluded.unresponsive[0], excluded.unreachable[0] = true, true

	_, err := CountAll(r.router, shard.Filter{}, excluded, 0, host.Clock()+int64(ample), nil)
	if refusals.Load() <= hopeful || !errors.Is(err, ErrUnavailable) {
		t.Errorf("got %v after %d refusals, want the count to fail once the backup is stuck", err, refusals.Load())
	}
}
