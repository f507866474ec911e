package router

import (
	"math/rand/v2"
	"net/url"
	"sync"
	"testing"

	"tandem/gateway/gatewaytest/fake"
	"tandem/internal/host"
	"tandem/internal/slow"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/api"
)

// alternative is one way for the user ada to satisfy a filter.
type alternative struct {
	field, value string // the unique value that it takes, if any
	user         shard.Record
}

var (
	firstEmail  = alternative{"email", "a", shard.Record{ID: "ada", Email: "a"}}
	secondEmail = alternative{"email", "b", shard.Record{ID: "ada", Email: "b"}}
	nickname    = alternative{"attributes.nick", "c", shard.Record{ID: "ada", Attributes: `{"nick":"c"}`}}
	seventh     = alternative{user: shard.Record{ID: "ada", Group: 7}}
)

func newAlternativesRig(t *testing.T) *uniqueRig {
	r := newUniqueRig(t, ample)
	r.store.AddIndexes(shard.IndexFor(&shard.Filter{Fields: shard.HasGroup}))
	nick := shard.Constraint{Field: nickname.field, State: shard.Verified}
	revision := r.store.SetConstraints(r.nodes, nick, uniqueEmail)
	if !fake.Eventually(func() bool { return r.router.Views.Load().Constraints.Revision == revision }) {
		t.Fatal("the router did not learn the constraints")
	}

	return r
}

// reserve gives a user the reservation of an alternative, and reports whether the user lacked it.
func (r *uniqueRig) reserve(a alternative, user string) bool {
	id := shard.ReservationID(a.field, a.value)
	s, _ := shard.ShardOf(r.store.Layout, id)
	leader := r.nodes[r.store.Views[s].Leader].Name
	m := wire.Message{Kind: wire.Get, Shard: uint64(s), Record: shard.Record{ID: id},
		Revision: r.router.Views.Load().Constraints.Revision}
	if a.field == "" || r.store.Respond(leader, &m).Record.Name == user {
		return false
	}

	m.Kind, m.Op, m.Record.Name = wire.Write, shard.Reserve, user
	if r.store.Respond(leader, &m).Result == shard.Exists {
		m.Match.Kind = shard.AnyVersion
		r.store.Respond(leader, &m)
	}

	return true
}

// queryBeside runs a query's reads one at a time, and calls meanwhile before each of them and before a search.
func (r *uniqueRig) queryBeside(values url.Values, isCount bool, meanwhile func()) Job {
	var hooks sync.Mutex // they run on the nodes' goroutines
	interfere := func() {
		hooks.Lock()
		defer hooks.Unlock()
		meanwhile()
	}
	for _, n := range r.nodes {
		n.SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
			if m.Kind == wire.Get {
				interfere()
			}
			return fake.Respond, nil
		})
	}

	q, _ := api.ParseListQuery(values)
	q.Search.Count = isCount
	j := NewJob(&q, Caller{Began: host.Clock(), Timeout: ample, ScanTimeout: ample, Round: ample})
	for Advance(r.router, &j) {
		interfere()
		if j.Step == StepLookup {
			all := LookupWave(r.router, nil, &j).Operations
			for i := range all {
				one := NextWave(nil, 1)
				one.Operations[0] = all[i]
				all[i] = Do(r.router, one, j.WaveBegan)[0]
			}
		}
		if j.Step != StepAdmit {
			j.Err = j.Read(r.router, &j)
		}
	}

	return j
}

// Between the reads, ada moves among the alternatives, and bob takes over the reservations that she has left.
func TestAlternativesNeverMissAUserWhoMovesBetweenThem(t *testing.T) {
	r := newAlternativesRig(t)
	rng := rand.New(rand.NewPCG(1, 2))

	for _, c := range []struct {
		filter       string
		alternatives []alternative
	}{
		{`email=(a OR b)`, []alternative{firstEmail, secondEmail}},
		{`id=bob OR email=a OR attributes.nick=c`, []alternative{firstEmail, nickname}},
		{`email=a OR group=7`, []alternative{firstEmail, seventh}},
		{`email=(a OR b) OR attributes.nick:c OR group=7`, []alternative{firstEmail, secondEmail, nickname, seventh}},
	} {
		held, restarts := c.alternatives[0], 0
		r.reserve(held, "ada")
		r.store.Put(held.user)

		for run := 0; run < slow.Size(150, 30) || (restarts == 0 && run < 150); run++ {
			left := 40
			j := r.queryBeside(url.Values{"filter": {c.filter}}, run%2 == 1, func() {
				for n := rng.IntN(8); n > 0 && left > 0; n, left = n-1, left-1 {
					switch a := c.alternatives[rng.IntN(len(c.alternatives))]; {
					case a.user == held.user:
					case rng.IntN(3) == 0:
						r.reserve(a, "bob")
					case !r.reserve(a, "ada"):
						held = a
						r.store.Put(a.user)
					}
				}
			})

			restarts += j.restarts
			if j.Err != nil || j.Result.Total != 1 || (run%2 == 0 && len(j.Result.Users) != 1) {
				t.Fatalf("%s, run %d: got %+v, %v; want ada once", c.filter, run, j.Result, j.Err)
			}
		}
		if restarts == 0 {
			t.Errorf("%s: no query had to start over", c.filter)
		}
	}
}

func TestValuesThatKeepChangingAreSearchedFor(t *testing.T) {
	r := newAlternativesRig(t)
	r.reserve(firstEmail, "ada")
	r.store.Put(firstEmail.user)

	j := r.queryBeside(url.Values{"filter": {"email=(a OR b)"}, "scan": {"false"}}, false, func() {
		r.reserve(secondEmail, "bob")
		r.reserve(secondEmail, "cy")
	})
	if j.Err != nil || j.Result.Source != FromScan || len(j.Result.Users) != 1 {
		t.Errorf("got %+v, %v; want ada from a scan", j.Result, j.Err)
	}
}

func TestOneValueIsReadOnlyOnce(t *testing.T) {
	r := newAlternativesRig(t)
	r.reserve(firstEmail, "ada")
	r.store.Put(firstEmail.user)

	for filter, want := range map[string]int{"email=a": 2, "email=a OR id=bob": 3, "email=(a OR b)": 5} {
		r.queryBeside(url.Values{"filter": {filter}}, false, func() {})
		reads := 0
		for _, n := range r.nodes {
			reads += len(n.Requests())
		}
		if reads != want {
			t.Errorf("%s: got %d reads, want %d", filter, reads, want)
		}
	}
}
