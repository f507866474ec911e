package rest

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/gateway/gatewaytest/fake"
	"tandem/router"
	"tandem/shard"
	"tandem/wire"
)

// replicas returns the initial leader and backup of an id's shard.
func (r *rig) replicas(id string) (leader, backup *fake.Node) {
	s, _ := shard.ShardOf(r.service.Router.Layout, id)
	v := shard.InitialView(r.service.Router.Layout, s)
	return r.nodes[v.Leader], r.nodes[v.Backup]
}

// requestsOf returns the request ids of the writes that a node was sent.
func requestsOf(n *fake.Node) (all []shard.RequestID) {
	for _, m := range n.Requests() {
		if m.Kind == wire.Write {
			all = append(all, m.Request)
		}
	}
	return all
}

func put(id string) string { return `{"id":"` + id + `","name":"n","email":"e","group":1}` }

// viewChanges returns how many view changes of any kind the gateway has counted. It waits for at least want,
// because the gateway counts a change only after it has taken effect.
func (r *rig) viewChanges(want float64) (n float64) {
	r.T.Helper()
	fake.Eventually(func() bool {
		n = 0
		for _, change := range shard.ViewChangeNames {
			n += r.metric(`tandem_view_changes_total{reason="` + change + `"} `)
		}
		return n >= want
	})
	return n
}

// TestAnnouncedViewsAreUsed checks that the next request goes to the new leader, whichever node announced it.
func TestAnnouncedViewsAreUsed(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	id := r.idLedBy(1, "v")
	leader, backup := r.replicas(id)
	for teller := range r.nodes {
		r.store.SetViews(fake.Swapped)
		leader, backup = backup, leader
		r.nodes[teller].SendViews(r.store.Current())
		r.awaitViews()
		r.Must([]int{201, 409, 409}[teller], "POST", "/api/user/", put(id))
		r.Must(200, "GET", "/api/user/"+id, "")
		if led, backed := len(leader.Requests()), len(backup.Requests()); led != 2 || backed != 0 {
			t.Errorf("told by node %d: the leader was asked %d times, the backup %d times", teller, led, backed)
		}
		leader.SetHook(nil)
	}
	// The initial views do not count as changes.
	if n := r.viewChanges(72); n != 72 || r.metric(`tandem_tries_bucket{le="1"} `) != 6 {
		t.Errorf("%v changes of views are counted, expected 72, or a request needed two tries", n)
	}
}

// TestViewsAreSentAfterHandshake checks that a new gateway learns of earlier changes.
func TestViewsAreSentAfterHandshake(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.store.SetViews(fake.Without(2))
	r.nodes[0].SendViews(r.store.Current())
	r = r.another(r.service.Router.Config, r.service.Router.Members)
	r.URL, r.Handler = "", Routes(r.service)
	r.awaitViews()
	for node := range r.nodes { // the metrics omit a disconnected node
		r.await(node, true)
	}
	body := r.Must(200, "GET", "/metrics", "").Body
	// Each node has a replica of 16 of the 24 shards. The 16 that had one on node 2 now have no backup in sync, and
	// nodes 0 and 1 lead 8 of them each.
	for node, want := range []int{8, 8, 0} {
		line := fmt.Sprintf("tandem_shards_under_replicated{node=\"db-%d\"} %d\n", node, want)
		if !strings.Contains(body, line) {
			t.Errorf("the metrics do not have %s", line)
		}
	}
}

// TestNotLeaderLeadsToTheOtherReplica checks that the same request is retried there, even without new views.
func TestNotLeaderLeadsToTheOtherReplica(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	id := r.idLedBy(0, "v")
	leader, backup := r.replicas(id)
	r.store.SetViews(fake.Swapped)
	got := r.Must(201, "POST", "/api/user/", put(id))
	old, now := requestsOf(leader), requestsOf(backup)
	if len(old) != 1 || !slices.Equal(old, now) || got.Header.Get("Tandem-Nodes-Touched") != "2" {
		t.Errorf("the old leader was sent %x, the new one %x; %v", old, now, got.Header)
	}
	if body := r.Must(200, "GET", "/metrics", "").Body; !strings.Contains(body,
		`tandem_retries_total{reason="not_leader"} 1`) {
		t.Error("the retry is not counted")
	}
}

// TestBothReplicasDown expects a response with a reason at the deadline, after both have been tried.
func TestBothReplicasDown(t *testing.T) {
	t.Parallel()
	var cases sync.WaitGroup
	defer cases.Wait()
	for _, how := range []string{"deaf", "silent", "gone", "not leader"} {
		runBeside(t, &cases, how, func(t *testing.T) {
			withEnoughTime(t, func(deadline time.Duration) error { return testBothReplicasDown(t, how, deadline) })
		})
	}
}

func testBothReplicasDown(t *testing.T, how string, deadline time.Duration) error {
	silence := ample
	if how == "deaf" {
		silence = deadline / 12
	}
	r := newRigWithNodeTimeout(t, deadline, 50*time.Millisecond, silence)
	id := r.idLedBy(1, "v")
	leader, backup := r.replicas(id)
	for _, n := range []*fake.Node{leader, backup} {
		switch how {
		case "deaf":
			n.SetDeaf(true)
		case "silent":
			n.SetHook(staySilent)
		case "gone":
			n.Stop()
		case "not leader":
			n.SetHook(func(*wire.Message) (fake.Action, *wire.Message) {
				return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.NotLeader, Text: "who knows"}
			})
		}
	}

	began := time.Now()
	got := r.Must(503, "DELETE", "/api/user/"+id, "")
	if took := time.Since(began); took > fake.MaxWait {
		t.Errorf("it took %v", took)
	}
	atLeader, atBackup := len(leader.Requests()), len(backup.Requests())
	if max(atLeader, atBackup) > int(180*deadline.Seconds()) {
		t.Errorf("a busy loop: the leader was asked %d times, the backup %d times", atLeader, atBackup)
	}

	if !strings.Contains(got.Body, leader.Name) && !strings.Contains(got.Body, backup.Name) {
		return fmt.Errorf("no node is named: %s", got.Body)
	}
	if connected := how == "silent" || how == "not leader"; connected && min(atLeader, atBackup) == 0 {
		return fmt.Errorf("the leader was asked %d times, the backup %d times", atLeader, atBackup)
	}
	return nil
}

// TestUnresponsiveNodeGetsFewAttempts checks that a request has at most two attempts in flight at a node.
func TestUnresponsiveNodeGetsFewAttempts(t *testing.T) {
	t.Parallel()
	hasty := newRig(t, brief, 20*time.Millisecond)
	r := hasty.unhurried()
	id := r.idLedBy(1, "v")
	leader, backup := r.replicas(id)
	leader.SetHook(staySilent) // it still responds to pings, so its connections stay open

	ended := make(chan int, 1)
	go func() { ended <- r.direct().Do("GET", "/api/user/"+id, "").Status }()

	// The replicas take turns, so the backup's requests show how often the leader could have been asked.
	const turns = 5 * router.MaxAttemptsPerNode
	hasHadTurns := fake.Eventually(func() bool {
		return len(backup.Requests()) >= turns && len(leader.Requests()) >= router.MaxAttemptsPerNode
	})
	if n := len(leader.Requests()); !hasHadTurns || n != router.MaxAttemptsPerNode {
		t.Fatalf("it was asked %d times, and the backup %d times", n, len(backup.Requests()))
	}
	hasty.Must(503, "GET", "/api/user/"+id, "")

	r.store.SetViews(fake.Without(1))
	if status := <-ended; status != 404 {
		t.Errorf("got %d once the backup has taken over, want 404", status)
	}
}

// TestEarlierAttemptsOutcomeCounts delivers the outcome of an abandoned attempt while the gateway waits for the other
// replica.
func TestEarlierAttemptsOutcomeCounts(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, 20*time.Millisecond)
	id := r.idLedBy(0, "v")
	leader, backup := r.replicas(id)
	asked := make(chan struct{}, 100)
	leader.SetHook(func(*wire.Message) (fake.Action, *wire.Message) {
		<-asked // the backup was tried, so the first attempt has been abandoned
		return fake.Respond, nil
	})
	backup.SetHook(func(*wire.Message) (fake.Action, *wire.Message) {
		asked <- struct{}{}
		return fake.Silent, nil
	})
	r.Must(201, "POST", "/api/user/", put(id))
}

// TestStaleAndForeignViewsAreIgnored covers outdated views, which arrive because nodes learn of changes at different
// times, and views that do not fit this cluster's nodes or number of shards.
func TestStaleAndForeignViewsAreIgnored(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	initial := r.store.Current()
	r.store.SetViews(fake.Swapped)
	r.nodes[0].SendViews(r.store.Current())
	r.awaitViews()
	foreign, few := r.store.Current(), r.store.Current()[1:]
	for s := range foreign {
		foreign[s].Epoch += 5
	}
	foreign[23].Leader = 1 << 40
	for _, views := range [][]wire.View{initial, foreign, few, nil} {
		r.nodes[1].SendViews(views)
	}
	// Once these views arrive, the gateway has processed all earlier frames on the connection.
	r.store.SetViews(fake.Without(0))
	r.nodes[1].SendViews(r.store.Current())
	r.awaitViews()
	// All 24 views were swapped, and then only those of the 16 shards with a replica on node 0 have changed.
	if n := r.viewChanges(40); n != 40 {
		t.Errorf("%v changes of views were taken, expected 40", n)
	}
}

// TestAFloodOfViewsBlocksNobody has all nodes send a stream of view changes while requests are being served.
func TestAFloodOfViewsBlocksNobody(t *testing.T) {
	t.Parallel()
	r := newRig(t, generous, generous/4) // a response may queue behind the whole flood
	r.store.Fill(20)
	changes := 3000
	if testing.Short() {
		changes = 500
	}
	ended := make(chan []wire.View, len(r.nodes))
	for i, n := range r.nodes {
		go func() {
			views := r.store.Current()
			for k := range changes {
				for s := range views {
					views[s].Epoch = uint64(3*k + i + 2)
				}
				n.SendViews(views)
			}
			ended <- views
		}()
	}
	for k, open := 0, len(r.nodes); open > 0; k++ {
		r.Must(200, "GET", fmt.Sprintf("/api/user/u%d", k%20), "")
		r.Must(200, "GET", "/api/user/count", "")
		for len(ended) > 0 {
			<-ended
			open--
		}
	}
}
