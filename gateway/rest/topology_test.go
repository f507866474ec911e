package rest

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"tandem/gateway/admin"
	"tandem/gateway/admission"
	"tandem/gateway/gatewaytest"
	"tandem/gateway/gatewaytest/fake"
	"tandem/gateway/metrics"
	"tandem/internal/host"
	"tandem/internal/proc"
	"tandem/router"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/api"
	"tandem/wire/certs"
	"tandem/wire/peer"
)

// resizingRig is a rig whose nodes change. Its nodes and slots are indexed by node number.
type resizingRig struct {
	*rig
	slots    []shard.Slot
	revision uint64
}

func newResizingRig(t *testing.T) *resizingRig {
	r := newRig(t, ample, ample)
	return &resizingRig{rig: r, slots: peer.FoundingRoster(r.service.Router.Members).Slots}
}

// until polls for a condition.
func (r *resizingRig) until(what string, done func() bool) {
	r.T.Helper()
	if !fake.Eventually(done) {
		r.T.Fatalf("timed out waiting until %s", what)
	}
}

// start starts a fake node with the given number. The gateway learns of it at the next call of announce.
func (r *resizingRig) start(node int, name string, status shard.SlotStatus) {
	if node == len(r.slots) {
		r.slots = append(r.slots, shard.Slot{})
		r.nodes = append(r.nodes, nil)
	}
	r.nodes[node], r.slots[node] = fake.StartNode(r.T, r.store, name, status)
}

// announce makes the nodes report the next revision of the topology, and waits until the gateway has it. learners maps
// each moving shard to the node that receives its replica.
func (r *resizingRig) announce(learners map[int]int) {
	r.T.Helper()
	r.revision++
	topology := r.store.SetSlots(r.revision, r.slots)
	for s, node := range learners {
		topology.Learners[s] = node
	}
	for _, n := range r.nodes {
		n.SendTopology(topology)
	}

	r.until("the gateway has the topology", func() bool {
		got := r.service.Router.Views.Load().Topology
		return got.Revision == r.revision && slices.Equal(got.Learners, topology.Learners)
	})
	r.awaitViews()
}

// replace gives all replicas of node 1 to a new node 3 called db-3, and empties slot 1. db-1 keeps running.
func (r *resizingRig) replace() {
	r.start(3, "db-3", shard.SlotActive)
	r.store.SetViews(fake.Replacing(1, 3))
	r.slots[1] = shard.Slot{}
	r.T.Cleanup(r.nodes[1].Stop)
	r.announce(nil)
	r.await(3, true)
}

// checkServes creates a user in a shard of each of the three original nodes, and checks that the count and the list
// include those users.
func (r *resizingRig) checkServes(prefix string) {
	r.T.Helper()
	for node := range 3 {
		if got := r.create(r.idLedBy(node, prefix)); got != http.StatusCreated {
			r.T.Fatalf("create: got status %d", got)
		}
	}

	r.store.Mutex.Lock()
	users := len(r.store.Users)
	r.store.Mutex.Unlock()
	r.checkCount(users)
	if got := r.Do("GET", "/api/user?limit=1000", ""); strings.Count(got.Body, `"id"`) != users {
		r.T.Errorf("list: got %d %s, want %d users", got.Status, got.Body, users)
	}
}

func (r *resizingRig) create(id string) int {
	return r.Do("POST", "/api/user", fmt.Sprintf(`{"id":%q,"name":"a","email":"a","group":1}`, id)).Status
}

func (r *resizingRig) checkCount(want int) {
	r.T.Helper()
	if got := r.Do("GET", "/api/user/count", ""); got.Body != fmt.Sprintf("{\"count\":%d}\n", want) {
		r.T.Errorf("count: got %d %s, want %d", got.Status, got.Body, want)
	}
}

// checkListed checks that /readyz, /status and a purge cover exactly the given nodes.
func (r *resizingRig) checkListed(want ...string) {
	r.T.Helper()
	readiness, _ := r.readyz()
	if got := slices.Sorted(maps.Keys(readiness.Nodes)); !slices.Equal(got, want) {
		r.T.Errorf("/readyz lists %v, want %v", got, want)
	}

	var overview api.Overview
	if err := json.Unmarshal([]byte(r.Do("GET", "/status", "").Body), &overview); err != nil {
		r.T.Fatal(err)
	}
	var listed, leaders []string
	for _, n := range overview.Nodes {
		listed = append(listed, n.Name)
	}
	for _, s := range overview.Shards {
		leaders = append(leaders, s.Leader)
	}
	slices.Sort(listed)
	slices.Sort(leaders)
	if !slices.Equal(listed, want) || !slices.Equal(slices.Compact(leaders), want) {
		r.T.Errorf("/status has the nodes %v and the leaders %v, want %v", listed, leaders, want)
	}

	var purged []string
	progress, _ := admin.Purge(clusterOf(r.service), "1")
	for _, n := range progress.Nodes {
		purged = append(purged, n.Name)
	}
	if slices.Sort(purged); !slices.Equal(purged, want) {
		r.T.Errorf("a purge covers %v, want %v", purged, want)
	}
}

func TestGatewayFollowsGrowth(t *testing.T) {
	t.Parallel()
	r := newResizingRig(t)
	r.start(3, "db-3", shard.SlotJoining)
	r.announce(nil)
	r.await(3, true)
	if hello := r.nodes[3].LastHello(); hello.Revision != 1 || len(hello.Slots) != 4 {
		t.Errorf("got a hello with revision %d and slots %v, want the roster", hello.Revision, hello.Slots)
	}

	r.store.SetViews(func(s int, v shard.View) shard.View {
		if s%2 == 0 {
			v.Leader = 3
		}
		return v
	})
	r.slots[3].Status = shard.SlotActive
	r.announce(nil)

	r.checkServes("a")
	r.checkListed("db-0", "db-1", "db-2", "db-3")
	r.mustShow(`tandem_links_up{node="db-3"} 2`, `tandem_view_changes_total{reason="moved"} 12`)
}

func TestJoiningNodeThatHasNotStartedRaisesNoAlarm(t *testing.T) {
	t.Parallel()
	r := newResizingRig(t)
	r.start(3, "db-3", shard.SlotJoining)
	r.nodes[3].Stop()
	r.announce(nil)

	readiness, text := r.readyz()
	if _, listed := readiness.Nodes["db-3"]; !listed || !readiness.Ready || strings.Contains(text, "db-3 cannot be") {
		t.Errorf("got %s, want db-3 listed without a failing check", text)
	}
	if body := r.Do("GET", "/metrics", "").Body; strings.Contains(body, "db-3") {
		t.Error("/metrics has a series for db-3")
	}
	r.checkServes("a")

	for _, n := range r.nodes[:3] {
		n.Stop()
	}
	r.nodes[3].Listen(t, r.slots[3].Address)
	r.await(3, true)
	for node := range 3 {
		r.await(node, false)
	}
	if readiness, text := r.readyz(); readiness.Ready {
		t.Errorf("got %s, although the only connected node has no replicas", text)
	}
}

func TestDrainedNodeIsForgotten(t *testing.T) {
	t.Parallel()
	r := newResizingRig(t)
	if !strings.Contains(r.Do("GET", "/metrics", "").Body, `tandem_node_lacks{check="data",node="db-1"}`) {
		t.Fatal("/metrics has no series for db-1")
	}
	r.replace()

	r.until("the series of db-1 are gone", func() bool { return !strings.Contains(r.Do("GET", "/metrics", "").Body, "db-1") })
	hello := r.nodes[1].LastHello()
	r.nodes[1].SetHook(nil)
	r.nodes[1].SetIncarnation([16]byte{1}) // closes its connections, which a running link would redial
	r.checkServes("a")
	r.checkListed("db-0", "db-2", "db-3")
	if r.nodes[1].LastHello() != hello || len(r.nodes[1].Requests()) > 0 {
		t.Error("the gateway still uses db-1")
	}
}

func TestSlotIsReusedUnderAnotherName(t *testing.T) {
	t.Parallel()
	r := newResizingRig(t)
	former := r.nodes[1]
	t.Cleanup(former.Stop)
	former.SetHook(nil)

	// db-9 takes the slot of db-1 in one step, so the gateway never sees the slot empty.
	r.start(1, "db-9", shard.SlotActive)
	r.announce(nil)
	r.await(1, true)

	r.checkServes("a")
	r.checkListed("db-0", "db-2", "db-9")
	if len(former.Requests()) > 0 || len(r.nodes[1].Requests()) == 0 {
		t.Errorf("db-1 got %d requests and db-9 got %d", len(former.Requests()), len(r.nodes[1].Requests()))
	}
}

func TestGatewayFollowsAnAddressChange(t *testing.T) {
	t.Parallel()
	r := newResizingRig(t)
	r.nodes[1].Stop()
	r.await(1, false)

	r.start(1, "db-1", shard.SlotActive)
	r.announce(nil)
	r.await(1, true)
	r.checkServes("a")
}

func TestGatewayNumbersNodesByTheRoster(t *testing.T) {
	t.Parallel()
	r := newResizingRig(t)
	founders := r.service.Router.Members
	r.start(3, "db-3", shard.SlotActive)
	r.start(4, "db-4", shard.SlotActive)
	r.store.SetViews(func(s int, v shard.View) shard.View { // move the even shards; the odd ones keep epoch 1
		if s%2 == 0 {
			v.Leader, v.Backup = 3, 4
		}
		return v
	})
	r.announce(nil)

	member := func(node int) proc.Member {
		return proc.Member{Name: r.slots[node].Name, Address: r.slots[node].Address}
	}
	gone := func(name string) proc.Member {
		n, slot := fake.StartNode(t, r.store, name, shard.SlotActive)
		n.Listener.Close()
		return proc.Member{Name: name, Address: slot.Address}
	}
	for name, members := range map[string][]proc.Member{
		"outdated":       founders,
		"reordered":      {founders[2], founders[0], founders[1]},
		"updated":        {member(0), member(1), member(2), member(3), member(4)},
		"partial":        {member(4), member(3), member(1)},
		"mostly drained": {gone("old-0"), gone("old-1"), member(3)},
	} {
		t.Log(name)
		layout := shard.Layout{Nodes: len(members), Shards: r.store.Layout.Shards}
		other, m := *r.service, metrics.New()
		other.Metrics = m
		other.Router = router.Start(r.service.Router.Config, members, layout, certs.Source{}, admission.ForRouter(other.Gate),
			metrics.ForRouter(m), other.Log)
		t.Cleanup(func() { router.Stop(other.Router) })
		second := &resizingRig{rig: &rig{Client: gatewaytest.Client{T: t, Handler: Routes(&other)}, service: &other, store: r.store}}

		second.awaitViews()
		for node, slot := range r.slots {
			second.await(node, true)
			if got := other.Router.Views.Load().Nodes[node].Name; got != slot.Name {
				t.Errorf("%s: node %d is %s, want %s", name, node, got, slot.Name)
			}
		}
		second.checkServes(name[:4])
		second.until("each node has two connections", func() bool {
			body := second.Do("GET", "/metrics", "").Body
			return strings.Count(body, "tandem_links_up{") == 5 && strings.Contains(body, `tandem_links_up{node="db-1"} 2`)
		})
	}
}

func TestTheTopologyOfAnotherClusterIsIgnored(t *testing.T) {
	t.Parallel()
	r := newResizingRig(t)
	r.replace()

	// One node moves to another cluster.
	foreign := r.store.SetSlots(99, r.slots)
	r.nodes[3].SetIncarnation([16]byte{2})
	r.nodes[3].SendTopology(foreign)
	r.awaitMismatch(3, shard.OtherIncarnation)
	if set := r.service.Router.Views.Load(); set.Cluster != [16]byte{1} || set.Topology.Revision != r.revision {
		t.Fatalf("got cluster %x at revision %d", set.Cluster, set.Topology.Revision)
	}
}

func TestInvalidClusterFramesAreIgnored(t *testing.T) {
	t.Parallel()
	r := newResizingRig(t)
	r.announce(nil)
	r.announce(nil)

	for name, spoil := range map[string]func(m *wire.Message){
		"older":                 func(m *wire.Message) { m.Revision, m.Slots[0].Name = 1, "old" },
		"too few targets":       func(m *wire.Message) { m.Targets = m.Targets[1:] },
		"target without slot":   func(m *wire.Message) { m.Targets[0].First = 7 },
		"learner without slot":  func(m *wire.Message) { m.Learners = []wire.Learner{{Shard: 0, Node: 1 << 63}} },
		"learner without shard": func(m *wire.Message) { m.Learners = []wire.Learner{{Shard: 24, Node: 0}} },
		"repeated name":         func(m *wire.Message) { m.Slots[0].Name = "db-1" },
		"no name":               func(m *wire.Message) { m.Slots[0].Name = "" },
	} {
		topology := r.store.SetSlots(50, r.slots)
		frame := peer.ClusterFrame(&topology)
		spoil(frame)
		r.nodes[0].Send(frame)

		// Frames are handled in order, so once the gateway has these views, it has handled the invalid frame too.
		r.store.SetViews(fake.Swapped)
		r.nodes[0].SendViews(r.store.Current())
		r.awaitViews()
		if got := r.service.Router.Views.Load().Topology; got.Revision != 2 || !slices.Equal(got.Slots, r.slots) {
			t.Errorf("%s: got the topology %+v", name, got)
		}
	}
	r.checkServes("a")
}

// Both replicas of a shard move while a write waits at the first leader, which never responds.
func TestWriteFollowsItsShardToAnotherPair(t *testing.T) {
	t.Parallel()
	r := newResizingRig(t)
	r.start(3, "db-3", shard.SlotJoining)
	r.announce(nil)
	r.await(3, true)

	r.nodes[0].SetHook(func(*wire.Message) (fake.Action, *wire.Message) {
		r.store.SetViews(func(_ int, v shard.View) shard.View { return shard.View{Leader: 3, Backup: 2, InSync: true} })
		r.nodes[2].SendViews(r.store.Current())
		return fake.Silent, nil
	})
	if got := r.create(r.idLedBy(0, "a")); got != http.StatusCreated {
		t.Fatalf("got status %d", got)
	}

	first, last := r.nodes[0].Requests(), r.nodes[3].Requests()
	if len(first) != 1 || len(last) != 1 || first[0].Request != last[0].Request {
		t.Errorf("got %+v at the old leader and %+v at the new one, want the same write", first, last)
	}
}

// cutOverAt returns a hook that moves the backups of node 1 to node 3 when the first frame of a kind arrives. The nodes
// do not notify the gateway of the move.
func (r *resizingRig) cutOverAt(kind wire.Kind) fake.Hook {
	once := sync.OnceFunc(func() {
		r.store.SetViews(func(_ int, v shard.View) shard.View {
			if v.Backup == 1 {
				v.Backup = 3
			}
			return v
		})
	})
	return func(m *wire.Message) (fake.Action, *wire.Message) {
		if m.Kind == kind {
			once()
		}
		return fake.Respond, nil
	}
}

func TestCountsAndListsSurviveACutover(t *testing.T) {
	t.Parallel()
	for _, kind := range []wire.Kind{wire.Count, wire.List} {
		r := newResizingRig(t)
		r.store.Fill(200)
		r.start(3, "db-3", shard.SlotJoining)
		r.announce(nil)

		// With db-2 down, a count needs both db-0 and db-1. Make db-0 reject the count of shard 0 twice, so that the
		// gateway asks that shard's backup.
		r.nodes[2].Stop()
		r.await(2, false)
		rejections := 0
		r.nodes[0].SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
			r.nodes[0].Mutex.Lock()
			defer r.nodes[0].Mutex.Unlock()
			if m.Kind == wire.Count && slices.Contains(m.Set, 0) && rejections < 2 {
				rejections++
				return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.Unavailable, Text: "draining"}
			}
			return fake.Respond, nil
		})
		cutOver := r.cutOverAt(kind)
		r.nodes[1].SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
			if m.Kind == wire.List || slices.Contains(m.Set, 0) {
				return cutOver(m)
			}
			return fake.Respond, nil
		})

		got := r.Do("GET", "/api/user?limit=1000", "")
		if strings.Count(got.Body, `"id"`) != 200 || got.Header.Get("X-Total-Count") != "200" {
			t.Errorf("cutover at frame kind %d: got %d %.200s", kind, got.Status, got.Body)
		}
		if r.store.Current()[0].Backup != 3 {
			t.Errorf("frame kind %d never reached the old backup", kind)
		}
	}
}

func TestMovingShardIsCountedAtItsLeader(t *testing.T) {
	t.Parallel()
	r := newResizingRig(t)
	r.store.Fill(50)
	r.start(3, "db-3", shard.SlotJoining)
	r.announce(map[int]int{0: 3})

	askedBackup := func() bool {
		return slices.ContainsFunc(r.nodes[1].Requests(), func(m *wire.Message) bool { return slices.Contains(m.Set, 0) })
	}
	for turn := range 12 {
		counts, err := router.CountAll(r.service.Router, shard.Filter{}, router.NewExclusions(), turn, host.Clock()+int64(ample), nil)
		if err != nil || counts.Total != 50 || counts.NodesTouched > 3 || askedBackup() {
			t.Fatalf("turn %d: got %+v, %v; backup asked: %v", turn, counts, err, askedBackup())
		}
	}

	r.nodes[0].Stop()
	r.await(0, false)
	r.checkCount(50)
	if !askedBackup() {
		t.Error("the backup was not asked in place of the dead leader")
	}
}

// With six nodes, a dead node and a moving shard together must not make a count touch more than four.
func TestCountStaysWithinAMajorityDuringAMove(t *testing.T) {
	t.Parallel()
	r := newResizingRig(t)
	r.store.Fill(50)
	for node := 3; node < 6; node++ {
		r.start(node, fmt.Sprint("db-", node), shard.SlotActive)
	}
	r.store.SetViews(func(s int, v shard.View) shard.View {
		v.Leader, v.Backup = s%6, (s+1)%6
		return v
	})
	r.announce(nil)
	for node := range r.slots {
		r.await(node, true)
	}
	r.nodes[0].Stop()
	r.await(0, false)

	for moving := range 6 {
		r.announce(map[int]int{moving: (moving + 3) % 6})
		for turn := range 6 {
			counts, err := router.CountAll(r.service.Router, shard.Filter{}, router.NewExclusions(), turn, host.Clock()+int64(ample), nil)
			if err != nil || counts.Total != 50 || counts.NodesTouched > 4 {
				t.Errorf("shard %d moving, turn %d: got %+v, %v", moving, turn, counts, err)
			}
		}
	}
}
