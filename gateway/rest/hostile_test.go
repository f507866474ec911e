package rest

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tandem/gateway/gatewaytest/fake"
	"tandem/router"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/api"
)

// always overrides the response to all requests of one kind.
func always(kind wire.Kind, what func(m *wire.Message) *wire.Message) fake.Hook {
	return func(m *wire.Message) (fake.Action, *wire.Message) {
		if m.Kind != kind {
			return fake.Respond, nil
		}
		return fake.Reject, what(m)
	}
}

// TestWrongCountsAreNotCounted checks that a node is excluded unless it reports each requested shard exactly once.
func TestWrongCountsAreNotCounted(t *testing.T) {
	t.Parallel()
	good := func(m *wire.Message) []wire.ShardCount {
		counts := []wire.ShardCount{}
		for _, s := range m.Set {
			counts = append(counts, wire.ShardCount{Shard: s, Users: 1000})
		}
		return counts
	}
	for name, what := range map[string]func(m *wire.Message) *wire.Message{
		"another kind": func(*wire.Message) *wire.Message { return &wire.Message{Kind: wire.Pong} },
		"none":         func(*wire.Message) *wire.Message { return &wire.Message{Kind: wire.Counts} },
		"one too few":  func(m *wire.Message) *wire.Message { return &wire.Message{Kind: wire.Counts, Counts: good(m)[1:]} },
		"repeated": func(m *wire.Message) *wire.Message {
			return &wire.Message{Kind: wire.Counts, Counts: append(good(m)[1:], good(m)[1])}
		},
		"too many": func(m *wire.Message) *wire.Message {
			return &wire.Message{Kind: wire.Counts, Counts: append(good(m), good(m)[0])}
		},
		"another's shard": func(m *wire.Message) *wire.Message {
			other := uint64(0)
			for slices.Contains(m.Set, other) {
				other++
			}
			return &wire.Message{Kind: wire.Counts, Counts: append(good(m)[1:], wire.ShardCount{Shard: other})}
		},
		"no such shard": func(m *wire.Message) *wire.Message {
			return &wire.Message{Kind: wire.Counts, Counts: append(good(m)[1:], wire.ShardCount{Shard: 1 << 63})}
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, ample, ample/2)
			r.store.Fill(50)
			r.nodes[1].SetHook(always(wire.Count, what))
			for range 4 {
				got := r.Must(200, "GET", "/api/user/count", "")
				if got.Body != "{\"count\":50}\n" || !slices.Contains([]string{"1", "2"}, got.Header.Get("Tandem-Nodes-Touched")) {
					t.Errorf("%s %v", got.Body, got.Header)
				}
			}
		})
	}
}

// TestWrongPagesAreNotShown checks that a node that returns an invalid page is excluded.
func TestWrongPagesAreNotShown(t *testing.T) {
	t.Parallel()
	stranger := shard.Record{ID: "stranger"}
	for name, what := range map[string]func(m *wire.Message) *wire.Message{
		"another kind":  func(m *wire.Message) *wire.Message { return &wire.Message{Kind: wire.Outcome, Record: stranger} },
		"another shard": func(m *wire.Message) *wire.Message { return &wire.Message{Kind: wire.Page, Shard: m.Shard + 1} },
		"too many users": func(m *wire.Message) *wire.Message {
			return &wire.Message{Kind: wire.Page, Shard: m.Shard, Records: slices.Repeat([]shard.Record{stranger},
				int(m.Limit)+1)}
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, ample, ample/2)
			r.store.Fill(50)
			r.nodes[2].SetHook(always(wire.List, what))
			for _, query := range []string{"?offset=0", "?after="} {
				if ids, _, _ := r.page("/api/user" + query); !slices.Equal(ids, r.everyone()) {
					t.Errorf("%s: %v", query, ids)
				}
			}
		})
	}
}

func TestUnexpectedFrameKindFails(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	for _, n := range r.nodes {
		n.SetHook(always(wire.Get, func(*wire.Message) *wire.Message { return &wire.Message{Kind: wire.Counts} }))
	}
	if got := r.Must(500, "GET", "/api/user/a", ""); !strings.Contains(got.Body, "kind") {
		t.Errorf("%s", got.Body)
	}
}

// TestNoInsertPushesAUserOutOfAWalk inserts users between the count and the read of every page.
func TestNoInsertPushesAUserOutOfAWalk(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.store.Fill(300)
	before := r.everyone()
	for _, n := range r.nodes {
		n.SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
			if m.Kind == wire.List {
				r.store.Mutex.Lock()
				defer r.store.Mutex.Unlock()
				for range 3 {
					r.store.Last++
					id := "x" + string(api.AppendTag(nil, api.EntityTag{Position: shard.Position{LSN: r.store.Last}})[3:])
					id = strings.TrimSuffix(id, `"`)
					r.store.Users[id], r.store.Order = shard.Record{ID: id, Epoch: 1, LSN: r.store.Last}, nil
				}
			}
			return fake.Respond, nil
		})
	}
	met := []string{}
	for path := "/api/user?after=&limit=20"; path != ""; {
		ids, links, _ := r.page(path)
		met, path = append(met, ids...), links["next"]
	}
	once := slices.DeleteFunc(slices.Clone(met), func(id string) bool { return !slices.Contains(before, id) })
	if !slices.Equal(once, before) {
		t.Errorf("of %d users %d were met: %d ids in all", len(before), len(once), len(met))
	}
}

// TestWalkSkipsEmptiedShards deletes all users of shards 5 to 12 between the count and the read.
func TestWalkSkipsEmptiedShards(t *testing.T) {
	t.Parallel()
	for _, limit := range []string{"1", "20", "200"} {
		r := newRig(t, ample, ample/2)
		r.store.Fill(300)
		for _, n := range r.nodes {
			n.SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
				if m.Kind == wire.List {
					r.store.Mutex.Lock()
					defer r.store.Mutex.Unlock()
					for id := range r.store.Users {
						if s, _ := shard.ShardOf(r.store.Layout, id); s >= 5 && s < 13 {
							delete(r.store.Users, id)
							r.store.Order = nil
						}
					}
				}
				return fake.Respond, nil
			})
		}
		start, skip := "", 0
		for s := range 5 {
			for _, u := range r.store.Ordered(s) {
				start, skip = api.EncodeCursor(u.ID), skip+1
			}
		}
		met := []string{}
		for path := "/api/user?after=" + start + "&limit=" + limit; path != ""; {
			ids, links, _ := r.page(path)
			met, path = append(met, ids...), links["next"]
		}
		if want := r.everyone()[skip:]; len(want) == 0 || !slices.Equal(met, want) {
			t.Errorf("limit %s: met %d users, expected %d", limit, len(met), len(want))
		}
	}
}

// TestListsAreBounded checks that an excess list waits no longer than its deadline, and uses a slot that becomes free.
func TestListsAreBounded(t *testing.T) {
	t.Parallel()
	withEnoughTime(t, func(deadline time.Duration) error {
		r := newRig(t, deadline, ample)
		for range cap(r.service.slots[router.CostPage]) {
			r.service.slots[router.CostPage] <- struct{}{}
		}
		if err := mentions(r.Must(503, "GET", "/api/user", ""), "lists"); err != nil {
			return err
		}

		<-r.service.slots[router.CostPage]
		r.unhurried().Must(200, "GET", "/api/user", "")
		return nil
	})
}

// TestTruncatedAttemptHidesNoError checks that an attempt cut short by the deadline does not replace an earlier error.
func TestTruncatedAttemptHidesNoError(t *testing.T) {
	t.Parallel()
	withEnoughTime(t, func(deadline time.Duration) error {
		r := newRig(t, deadline, ample)
		var asked atomic.Bool
		r.nodes[0].SetHook(func(*wire.Message) (fake.Action, *wire.Message) {
			if asked.Swap(true) {
				return fake.Silent, nil
			}
			return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.Unavailable, Text: "the true reason"}
		})
		return mentions(r.Must(503, "GET", "/api/user/"+r.idLedBy(0, "w"), ""), "the true reason")
	})
}
