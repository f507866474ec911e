package startup

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/disk"
	"tandem/node/leadership"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/views"
	"tandem/wire"
)

// TestViewServicesAgree runs three view services on real disks. They bootstrap, elect a leader, commit decisions and
// continue without a leader whose disk is unhealthy. What they stored is enough to restart from.
func TestViewServicesAgree(t *testing.T) {
	l := shard.Layout{Nodes: 3, Shards: 6}
	wirings, handles, members := make([]*bus.Wiring, 3), make([]*bus.ViewService, 3), make([]uint64, 3)
	for i := range wirings {
		wirings[i] = nodetest.Wiring(t, t.TempDir(), l, i)
		var err error
		if members[i], err = store.MemberID(i, store.Identity{Store: uuid.NewString()}); err != nil ||
			shard.NodeOf(members[i]) != i {
			t.Fatal(members[i], err)
		}
		wirings[i].Member = members[i]
		wirings[i].Config.Found = true
	}
	founded := make(chan []views.SavedEntry, 3)
	heard := make([]chan peerHandshake, 3)
	for i, wiring := range wirings {
		heard[i] = make(chan peerHandshake, 16)
		go func() {
			saved, _, err := awaitBootstrap(wiring, nodetest.BeginWAL(t, wiring), true, heard[i])
			if err != nil {
				t.Error(err)
			}
			founded <- saved
		}()
	}
	for i := range wirings {
		heard[0] <- peerHandshake{i, shard.Greeting{Member: members[i], Most: wire.Most}}
	}
	saved := <-founded
	founder, err := views.Load(processOf(&wirings[0].Node), l, views.DefaultTiming, saved, host.Clock())
	if err != nil {
		t.Fatal(err)
	}
	for i := 1; i < 3; i++ {
		heard[i] <- peerHandshake{0, shard.Greeting{Member: members[0], Founders: members,
			Incarnation: founder.State.Incarnation}}
		if again := <-founded; !reflect.DeepEqual(again, saved) {
			t.Fatal("two nodes bootstrapped with different states")
		}
	}
	start := func(i int, member uint64) {
		saved, err := store.ReadRaftState(wirings[i].DB)
		if err != nil {
			t.Fatal(err)
		}
		c, err := views.Load(views.Process{Member: member, Start: views.Start{Number: 1, Nonce: member},
			Least: wire.Least, Most: wire.Most, Rules: views.EntryRules}, l, views.DefaultTiming,
			saved, host.Clock())
		if err != nil {
			t.Fatal(err)
		}
		handles[i] = bus.NewViewService(c)
		wirings[i].Views = handles[i]
		for j := range wirings {
			wirings[i].Links[j].Store(bus.NewLink())
		}
		go disk.RunRocksDB(disk.WireRocksDB(wirings[i]))
		go disk.RunWAL(&wirings[i].Node, &wirings[i].Replicas, disk.WireWAL(wirings[i]), nodetest.BeginWAL(t, wirings[i]))
		go leadership.RunViewService(&wirings[i].Node, leadership.WireViews(wirings[i]))
	}
	for i := range wirings {
		start(i, members[i])
	}
	link := func(from *bus.Link, to *bus.ViewService) {
		for data := range from.Raft {
			to.In <- data
		}
	}
	for i, from := range handles {
		for j, to := range handles {
			if i != j {
				from.Connections <- bus.PeerConnection{Node: j, Up: true}
				go link(wirings[i].Links[j].Load(), to)
			}
		}
	}
	for i, d := range handles {
		v := shard.InitialView(l, i)
		v.Epoch, v.InSync = 2, false
		until := time.After(time.Minute)
		for done := false; !done; {
			select {
			case d.Proposals <- []shard.Proposal{{Shard: i, Epoch: 1, View: v}}:
			case b := <-d.States[0]:
				done = b.Views[i] == v
			case <-until:
				t.Fatalf("node %d: no agreement", i)
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
	ask := func(d *bus.ViewService) bus.ViewsReport {
		reply := make(chan bus.ViewsReport, 1)
		d.Inspect <- reply
		return <-reply
	}
	var lead int
	for i, d := range handles {
		var s bus.ViewsReport // a busy machine can cause an election at any time
		nodetest.Await(t, "a Raft leader", func() bool { s = ask(d); return s.Lead != 0 })
		if s.Member != members[i] || s.Term < 2 || s.Unhealthy != "" || !slices.Equal(s.State.Members, members) {
			t.Errorf("node %d: got status %+v, want a healthy member", i, s)
		}
		lead = shard.NodeOf(s.Lead)
	}
	other := handles[(lead+1)%3]
	handles[lead].Unhealthy <- "no space"
	nodetest.Await(t, "the replacement of the unhealthy leader", func() bool {
		s := ask(other)
		return s.Lead != 0 && s.Lead != members[lead]
	})
	if s := ask(handles[lead]); s.Unhealthy != "no space" {
		t.Errorf("unhealthy node: got status %+v, want it to report its disk", s)
	}
	handles[lead].Unhealthy <- ""
	nodetest.Await(t, "the recovered node to follow the new leader",
		func() bool { s := ask(handles[lead]); return s.Lead == ask(other).Lead && s.Unhealthy == "" })
	for i, d := range handles {
		nodetest.AwaitRocksDB(t, &wirings[i].Storage)
		stored, err := store.ReadRaftState(wirings[i].DB)
		if err != nil {
			t.Fatal(err)
		}
		c, err := views.Load(views.Process{Member: members[i], Start: views.Start{Number: 2},
			Least: wire.Least, Most: wire.Most, Rules: views.EntryRules}, l, views.DefaultTiming,
			stored, host.Clock())
		if err != nil {
			t.Fatal(err)
		}
		c, _ = views.Step(c, &views.Event{Kind: views.Ticked, Now: host.Clock()}, nil)
		if state := ask(d).State; c.State.Index < 2 || c.State.Index > state.Index {
			t.Errorf("node %d would restart at Raft index %d, want 2 to %d", i, c.State.Index, state.Index)
		}
	}
}

// A refused INIT must not found the cluster later, and a node that has stopped responding no longer counts as empty.
func TestConsentLastsForOneDecision(t *testing.T) {
	wiring := nodetest.Wiring(t, t.TempDir(), shard.Layout{Nodes: 3, Shards: 6}, 0)
	wiring.Member = shard.MemberID(0, uuid.New())
	log := nodetest.BeginWAL(t, wiring)
	heard := make(chan peerHandshake)
	founded := make(chan int, 1)
	go func() {
		saved, _, _ := awaitBootstrap(wiring, log, true, heard)
		founded <- len(saved)
	}()

	hear := func(node int, greeting shard.Greeting) {
		select {
		case heard <- peerHandshake{node, greeting}:
		case <-founded:
			t.Fatal("the wait has ended without consent")
		}
	}
	empty := func(node int) shard.Greeting {
		return shard.Greeting{Member: shard.MemberID(node, uuid.New()), Most: wire.Most}
	}
	founds := func() bool {
		decided := make(chan views.Bootstrap, 1)
		wiring.Init <- decided
		return (<-decided).Members != nil
	}

	hear(1, empty(1))
	if founds() {
		t.Fatal("founded without node 2")
	}
	hear(2, empty(2))
	hear(2, shard.Greeting{})
	if founds() {
		t.Fatal("founded although node 2 has stopped")
	}
	hear(2, empty(2))
	if !founds() || <-founded == 0 {
		t.Error("not founded, although all nodes are empty")
	}
}

// A node serves handshakes between Open and Load, and they must already name its cluster. Otherwise two nodes that have
// lost their data could found a new cluster with it.
func TestAStoreNamesItsClusterBeforeItIsLoaded(t *testing.T) {
	l := shard.Layout{Nodes: 3, Shards: 6}
	newMember := func(node int) uint64 {
		id, err := store.MemberID(node, store.Identity{Store: uuid.NewString()})
		if err != nil {
			t.Fatal(err)
		}
		return id
	}

	wiring := nodetest.Wiring(t, t.TempDir(), l, 2)
	wiring.Cluster.Origin.Store(&bus.Origin{Known: make(chan struct{})})
	wiring.Member = newMember(2)
	members := []uint64{newMember(0), newMember(1), wiring.Member}
	entries := views.FoundingEntries(l, views.Bootstrap{Members: members, Version: wire.Least})
	part := store.RaftPart(store.RaftFamilyID(wiring.DB), entries, nil)
	if err := store.WriteBatch(wiring.DB, store.JoinParts(nil, []store.Part{part})); err != nil {
		t.Fatal(err)
	}

	if saved, err := loadRaft(wiring); err != nil || len(saved) == 0 {
		t.Fatalf("got %d entries and the error %v", len(saved), err)
	}
	greetings := []shard.Greeting{1: {Member: newMember(1)}, 2: bus.Handshake(&wiring.Node)}
	if got := views.DecideBootstrap(l, views.Newcomer{Member: newMember(0), Consent: true}, greetings); !got.Join {
		t.Errorf("an empty node 0 decides %+v, want it to join", got)
	}
}

func TestTheStoreOfAnOldClusterLoadsOnlyOnceMigrated(t *testing.T) {
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0)
	members := []uint64{shard.MemberID(0, uuid.New()), shard.MemberID(1, uuid.New()), shard.MemberID(2, uuid.New())}
	wiring.Member = members[0]
	entries := views.FoundingEntries(wiring.Layout, views.Bootstrap{Members: members, Version: wire.Least - 1})
	part := store.RaftPart(store.RaftFamilyID(wiring.DB), entries, nil)
	if err := store.WriteBatch(wiring.DB, store.JoinParts(nil, []store.Part{part})); err != nil {
		t.Fatal(err)
	}

	wiring.Identity.Format = store.Format
	if _, err := loadRaft(wiring); !errors.Is(err, store.ErrUnmigrated) || ExitCode(err) != ExitIncompatible {
		t.Errorf("before the migration: got %v, want ErrUnmigrated and the exit code %d", err, ExitIncompatible)
	}

	wiring.Identity.Format = store.NewestFormat
	if saved, err := loadRaft(wiring); err != nil || len(saved) != len(entries) {
		t.Errorf("after it: got %d entries and the error %v, want all %d", len(saved), err, len(entries))
	}
}

func TestTakePlace(t *testing.T) {
	const join = "db-0=h:1"
	configured := []string{"db-0", "db-1", "db-2"}

	for _, c := range []struct {
		what     string
		identity store.Identity
		join     string
		self     int
		names    []string
		mayFound bool
	}{
		{"a founder", store.Identity{Ring: "db-0,db-1,db-2"}, "", 1, configured, true},
		{"a node that waits to be added", store.Identity{}, join, 1, configured, false},
		{"an added node", store.Identity{Slot: new(5)}, join, 5, configured, false},
		{"an added node with --nodes", store.Identity{Slot: new(0)}, "", 0, configured, false},
		{"a founder with other --nodes", store.Identity{Ring: "a,b,c,db-1", Slot: new(3)}, "", 3,
			[]string{"a", "b", "c", "db-1"}, false},
	} {
		wiring := nodetest.Unopened(1)
		node := &wiring.Node
		node.Identity, node.Config.Join = c.identity, c.join

		err := adoptStoredNumber(wiring)
		names := shard.NamesOf(node.Roster.Load().Slots)
		if err != nil || node.Self != c.self || !slices.Equal(names, c.names) || mayFound(node) != c.mayFound {
			t.Errorf("%s: got number %d among %v, may found: %t, error %v", c.what, node.Self, names, mayFound(node), err)
		}
		if node.Layout.Nodes != len(c.names) || len(node.Founders) != len(c.names) ||
			node.Handshake.Ring != shard.RingHash(c.names) {
			t.Errorf("%s: got layout %+v and handshake %+v, want those of %v", c.what, node.Layout, node.Handshake, c.names)
		}
	}

	wiring := nodetest.Unopened(1)
	node := &wiring.Node
	node.Identity, node.Config.Join = store.Identity{Ring: "db-0,db-1,db-2"}, join
	if err := adoptStoredNumber(wiring); !errors.Is(err, store.ErrOtherSettings) ||
		!strings.Contains(err.Error(), "without --join") {
		t.Errorf("a founder with --join before any change: got %v, want advice to drop the flag", err)
	}
}

func TestClaimSlot(t *testing.T) {
	wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 1)
	wiring.Config.Name = "db-3"
	wiring.Identity = store.Identity{Format: store.Format, Node: "db-3", Store: uuid.NewString()}
	if err := store.WriteIdentity(wiring.DB, wiring.Identity); err != nil {
		t.Fatal(err)
	}

	for revision, c := range []struct {
		what        string
		slot, saved int // the node's number in the cluster's list of nodes, and in the store afterwards
		want        error
	}{
		{"before any change", 1, shard.NoNode, nil},
		{"added", 3, 3, errNewSlot},
		{"restarted", 3, 3, nil},
		{"cancelled", shard.NoNode, 3, errNewSlot},
		{"added again", 0, 0, errNewSlot},
	} {
		slots := make([]shard.Slot, 4)
		if c.slot != shard.NoNode {
			slots[c.slot] = shard.Slot{Name: "db-3", Status: shard.SlotJoining}
		}
		bus.AdoptRoster(&wiring.Membership, shard.Roster{Revision: uint64(revision), Slots: slots})

		err := claimSlot(wiring)
		identity, readErr := store.ReadIdentity(wiring.DB)
		if saved := store.NodeNumber(identity); !errors.Is(err, c.want) || readErr != nil || saved != c.saved {
			t.Errorf("%s: got %v and saved number %d (%v), want %v and %d", c.what, err, saved, readErr, c.want, c.saved)
		}
		wiring.Identity = identity
	}
}
