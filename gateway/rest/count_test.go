package rest

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"tandem/gateway/gatewaytest/fake"
	"tandem/shard"
	"tandem/wire"
)

// TestCountsAvoidStaleReplicas checks that after a known failover the dead node is never queried, whichever node the
// gateway starts from when it picks nodes to cover all shards.
func TestCountsAvoidStaleReplicas(t *testing.T) {
	t.Parallel()
	for dead := range 3 {
		r := newRig(t, ample, ample/4)
		r.store.Fill(100)
		r.store.SetViews(fake.Without(dead))
		r.nodes[(dead+1)%3].SendViews(r.store.Current())
		r.awaitViews()
		for range 6 {
			if got := r.Must(200, "GET", "/api/user/count", ""); got.Body != "{\"count\":100}\n" ||
				got.Header.Get("Tandem-Nodes-Touched") != "2" {
				t.Errorf("%s %v", got.Body, got.Header)
			}
			if ids, _, _ := r.page("/api/user?limit=1000"); !slices.Equal(ids, r.everyone()) {
				t.Errorf("%d users", len(ids))
			}
		}
		if n := len(r.nodes[dead].Requests()); n != 0 {
			t.Errorf("node %d was asked %d times", dead, n)
		}
	}
}

// TestCountsAfterUnannouncedFailover has a node hang or stop and its neighbours take over, while the gateway still has
// the old views.
func TestCountsAfterUnannouncedFailover(t *testing.T) {
	t.Parallel()
	var cases sync.WaitGroup
	defer cases.Wait()
	for how, c := range map[string]struct{ deadline, silence time.Duration }{
		"deaf":   {generous, ample / 8}, // the gateway closes its connections
		"silent": {ample, ample},        // it responds to pings, so it costs a third of the deadline
		"gone":   {generous, ample},
	} {
		for dead := range 3 {
			runBeside(t, &cases, fmt.Sprintf("db-%d %s", dead, how), func(t *testing.T) {
				r := newRigWithNodeTimeout(t, c.deadline, 50*time.Millisecond, c.silence)
				r.store.Fill(100)
				r.store.SetViews(fake.Without(dead))
				switch how {
				case "deaf":
					r.nodes[dead].SetDeaf(true)
				case "silent":
					r.nodes[dead].SetHook(staySilent)
				case "gone":
					r.nodes[dead].Stop()
				}

				if touched := r.countAndListAll(); touched != 2 {
					t.Errorf("%d nodes touched", touched)
				}
			})
		}
	}
}

// TestACountWaitsForTheFailover has the neighbours reject counts until they have taken over. The gateway must retry
// with the new views.
func TestACountWaitsForTheFailover(t *testing.T) {
	t.Parallel()
	r := newRigWithNodeTimeout(t, ample, 20*time.Millisecond, 80*time.Millisecond)
	r.store.Fill(100)
	r.nodes[1].SetDeaf(true)
	refusals := make(chan struct{}, 1000)
	for _, n := range []*fake.Node{r.nodes[0], r.nodes[2]} {
		n.SetHook(func(*wire.Message) (fake.Action, *wire.Message) {
			refusals <- struct{}{}
			return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.Unavailable, Text: "a failover is under way"}
		})
	}
	go func() {
		for range 6 {
			<-refusals
		}
		r.store.SetViews(fake.Without(1))
		for _, n := range []*fake.Node{r.nodes[0], r.nodes[2]} {
			n.SetHook(nil)
			n.SendViews(r.store.Current())
		}
	}()
	if got := r.Must(200, "GET", "/api/user/count", ""); got.Body != "{\"count\":100}\n" ||
		got.Header.Get("Tandem-Nodes-Touched") != "2" {
		t.Errorf("%s %v", got.Body, got.Header)
	}
}

// TestLeadersCountForStaleBackups makes each node lag in some shard, so that the count needs an extra node.
func TestLeadersCountForStaleBackups(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/4)
	r.store.Fill(100)
	r.store.SetViews(func(_ int, v shard.View) shard.View {
		v.InSync = false
		return v
	})
	r.nodes[0].SendViews(r.store.Current())
	r.awaitViews()
	if got := r.Must(200, "GET", "/api/user/count", ""); got.Body != "{\"count\":100}\n" ||
		got.Header.Get("Tandem-Nodes-Touched") != "3" {
		t.Errorf("%s %v", got.Body, got.Header)
	}
}

// ledByBoth returns the view of shard s when the two nodes of a pair lead its shards alternately, as they may after a
// failure.
func ledByBoth(l shard.Layout, s int, v shard.View) shard.View {
	if s/l.Nodes%2 == 1 {
		v.Leader, v.Backup = v.Backup, v.Leader
	}
	return v
}

// TestCountsOfANodeThatItsPeersCannotReach isolates a node from the other nodes, but not from the gateway. Each shard
// then has a replica that can count it, but no two nodes together can count all shards. A node's rejection does not
// name the shard, so the gateway must find out which node can count which.
func TestCountsOfANodeThatItsPeersCannotReach(t *testing.T) {
	t.Parallel()
	for lone := range 3 {
		r := newRig(t, ample, ample/4)
		r.store.Fill(100)
		r.store.SetViews(func(s int, v shard.View) shard.View {
			v = ledByBoth(r.service.Router.Layout, s, v)
			v.InSync = v.Backup != lone
			return v
		})
		r.nodes[lone].SendViews(r.store.Current())
		r.awaitViews()
		noLease := func(m *wire.Message) (fake.Action, *wire.Message) {
			asked := m.Set
			if m.Kind == wire.List {
				asked = []uint64{m.Shard}
			}
			if slices.ContainsFunc(asked, func(s uint64) bool { return r.store.Current()[s].Leader == uint64(lone) }) {
				return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.Unavailable, Text: "no lease"}
			}
			return fake.Respond, nil
		}
		r.nodes[(lone+1)%3].SetHook(noLease)
		r.nodes[(lone+2)%3].SetHook(noLease)
		for range 6 {
			if got := r.Must(200, "GET", "/api/user/count", ""); got.Body != "{\"count\":100}\n" ||
				got.Header.Get("Tandem-Nodes-Touched") != "3" {
				t.Errorf("%s %v", got.Body, got.Header)
			}
			if ids, _, _ := r.page("/api/user?limit=1000"); !slices.Equal(ids, r.everyone()) {
				t.Errorf("%d users", len(ids))
			}
		}
	}
}
