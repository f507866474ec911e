package admin

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/replica"
	"tandem/shard/space"
	"tandem/shard/views"
	"tandem/wire/certs"
	"tandem/wire/textapi"
)

// The values of these keys differ from run to run. The pinned responses have a question mark in their place.
var varying = regexp.MustCompile(`"(time|build|serial|cpuSeconds|residentBytes|` + certs.OfCA + `|` +
	certs.OfProcess + `)":("[^"]*"|[-+.e0-9]+)`)

// Scripts and released programs read STATUS, so it keeps its keys, their order, and the choice between an absent, a
// null and an empty value. Edit a file in testdata/status only to add a key.
func TestStatusKeepsItsForm(t *testing.T) {
	for name, prepare := range map[string]func(*testing.T, *bus.Wiring){
		"opening":    func(_ *testing.T, w *bus.Wiring) { w.Opening = true },
		"disk-error": func(_ *testing.T, w *bus.Wiring) { w.StartError.Store(new("no space left")) },
		"waiting":    func(*testing.T, *bus.Wiring) {},
		"standby":    func(_ *testing.T, w *bus.Wiring) { start(w, bus.ViewsReport{}) },
		"left-out": func(_ *testing.T, w *bus.Wiring) {
			w.Handshake.LeftOut = true
			start(w, bus.ViewsReport{})
		},
		"every-section": startWithEverySection,
	} {
		t.Run(name, func(t *testing.T) {
			wiring := nodetest.Unopened(0)
			respondWith(wiring.Rejections, bus.Rejections{Reasons: map[string]string{}})
			respondWith(wiring.ConnStats, bus.ConnStats{ClosedSlow: 2})
			prepare(t, wiring)

			line := marshal(t, handleStatus(wiring, nil))
			want, err := os.ReadFile(filepath.Join("testdata", "status", name+".txt"))
			if err != nil {
				t.Fatal(err)
			}
			if got := varying.ReplaceAllString(line, `"$1":?`) + "\n"; got != string(want) {
				t.Errorf("got\n%swant\n%s", got, want)
			}
		})
	}
}

// start marks a node as started, and stands in for the loops that STATUS then queries.
func start(w *bus.Wiring, report bus.ViewsReport, peers ...int) {
	sessions := map[int]lease.Session{w.Self: {}}
	for _, peer := range peers {
		sessions[peer] = lease.Session{}
	}
	respondWith(w.Leases.Inspect, sessions)

	w.Started = true
	w.Views = &bus.ViewService{Inspect: make(chan chan<- bus.ViewsReport)}
	respondWith(w.Views.Inspect, report)
	respondWith(w.DiskStats, bus.DiskStats{})
	respondWith(w.OneReplica, textapi.OneReplica{})
}

// startWithEverySection starts a member of a cluster that has something to report in each optional section.
func startWithEverySection(t *testing.T, w *bus.Wiring) {
	w.Identity.Store = "a-store"
	w.Member = 7
	w.Founded = true
	w.Certs = nodeCertificate(t, w)
	w.Config.Zone = "west"
	w.Config.EventRetention = "24h"
	w.Retention = space.Retention{For: int64(24 * time.Hour), MaxBytes: 1 << 20}
	w.EventLogs.Store(&[]bus.EventLog{{Bytes: 100}, {Bytes: 20}})
	w.Cluster.Origin.Store(&bus.Origin{Incarnation: [16]byte{1, 2, 3}, Recovered: 4})
	w.FormerStores.Store(&[]string{"/data/former"})
	w.Aside.Store(&[]store.AsideCopy{
		{Path: "/data/leftover", Shard: 1, Bytes: 10, Left: time.Minute, Kind: replica.Leftover},
		{Path: "/data/lost", Shard: 2, Bytes: 20, Left: time.Minute, Kind: replica.Proof, Needed: true},
	})
	w.Healing.Store(&[]textapi.Healing{{Node: "db-1", State: textapi.HealingPending, Seconds: 5}})
	w.Pressed.Store(&[]int{3})
	w.CPU.Store(&textapi.CPU{Quota: 0.5, ThrottledSecondsAgo: []int64{1}, BulkShare: 0.25, RestedMs: 9})
	w.Purges.Status.Store(&textapi.PurgeStatus{PurgedUpTo: time.Unix(0, 0).UTC(), Step: "a step", Error: "an error"})

	state := views.State{Index: 12, Version: 12, Members: []uint64{w.Member, 8, shard.PlaceholderMember(2, 4)}}
	state.Topology.Zones = shard.Zones{"west", "east", "north"}
	w.Cluster.State.Store(&state)
	start(w, bus.ViewsReport{State: state, Learnt: true, Lead: shard.PlaceholderMember(1, 4), Term: 3}, 1)

	link := bus.NewLink()
	link.SmallSegments.Store(true)
	w.Links[1].Store(link)
}

// nodeCertificate returns a source with a new certificate for the node, which is valid for over 100 days.
func nodeCertificate(t *testing.T, w *bus.Wiring) certs.Source {
	t.Helper()
	const life = 100*24*time.Hour + 12*time.Hour

	who, err := shard.ReadIdentity([]string{"tandem://test/node/" + w.Config.Name})
	if err != nil {
		t.Fatal(err)
	}
	ca, err := certs.NewAuthority("test", time.Now(), 2*life)
	if err != nil {
		t.Fatal(err)
	}
	own, err := certs.Issue(ca, certs.Wanted{Who: who, Life: life}, time.Now())
	if err != nil {
		t.Fatal(err)
	}

	dir := t.TempDir()
	for name, text := range map[string][]byte{certs.CAName: ca.Cert, certs.CertName: own.Cert, certs.KeyName: own.Key} {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	source, err := certs.Start(certs.Settings{Certs: dir}, who, w.Log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { certs.Stop(source) })

	return source
}

// respondWith responds to all queries on a channel with the same value.
func respondWith[T any](queries chan chan<- T, value T) {
	go func() {
		for reply := range queries {
			reply <- value
		}
	}()
}

func marshal(t *testing.T, value any) string {
	t.Helper()
	text, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}

	return string(text)
}
