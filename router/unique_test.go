package router

import (
	"errors"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"tandem/gateway/gatewaytest/fake"
	"tandem/internal/host"
	"tandem/shard"
	"tandem/shard/unique"
	"tandem/wire"
	"tandem/wire/api"
	"tandem/wire/certs"
)

// uniqueRig is a router in front of fake nodes that keep emails unique.
type uniqueRig struct {
	t      *testing.T
	router *Router
	store  *fake.Store
	nodes  []*fake.Node
	cancel chan struct{} // closing it stands in for the deadline

	// Node 0 leads the email's reservation, and nodes 1 and 2 lead the users.
	email, ada, bob string
}

var uniqueEmail = shard.Constraint{Field: shard.EmailField, State: shard.Verified}

func newUniqueRig(t *testing.T, try time.Duration) *uniqueRig {
	t.Parallel()
	store, nodes, members := fake.StartCluster(t)
	config := Config{Listen: "test", Cluster: "tandem", Links: 2, Deadline: ample, Try: try, Silence: ample,
		SendTimeout: ample}
	r := &uniqueRig{t: t, store: store, nodes: nodes, cancel: make(chan struct{}),
		router: Start(config, members, store.Layout, certs.Source{}, gateWith(0), NoMetrics(), slog.New(slog.DiscardHandler))}
	t.Cleanup(func() {
		for _, n := range nodes {
			n.Stop()
		}
		Stop(r.router)
	})

	for i := range nodes {
		awaitLinks(t, r.router, i, true)
	}
	store.SetConstraints(nodes, uniqueEmail)
	if !fake.Eventually(func() bool { return r.router.Views.Load().Constraints.Revision > 0 }) {
		t.Fatal("the router did not learn the constraint")
	}

	ledBy := func(node int, idOf func(string) string) string {
		for i := 0; ; i++ {
			if s, _ := shard.ShardOf(store.Layout, idOf(strconv.Itoa(i))); store.Views[s].Leader == node {
				return strconv.Itoa(i)
			}
		}
	}
	r.email = ledBy(0, func(email string) string { return shard.ReservationID(shard.EmailField, email) })
	r.ada = ledBy(1, func(id string) string { return id })
	r.bob = ledBy(2, func(id string) string { return id })

	return r
}

// write returns the operation that gives a user an email.
func (r *uniqueRig) write(op shard.Op, id, email string) Operation {
	s, _ := shard.ShardOf(r.store.Layout, id)
	return Operation{Message: wire.Message{Kind: wire.Write, Shard: uint64(s), Request: uuid.New(), Op: op,
		Fields: shard.HasEmail, Record: shard.Record{ID: id, Email: email}}}
}

func (r *uniqueRig) do(op Operation) Outcome {
	w := NextWave(nil, 1)
	w.Operations[0], w.Cancel = op, r.cancel
	return Do(r.router, w, host.Clock())[0].Outcome
}

// must runs an operation, checks its result, and returns its record.
func (r *uniqueRig) must(want shard.Result, op Operation) shard.Record {
	r.t.Helper()
	got := r.do(op)
	if got.Err != nil || got.Message.Result != want {
		r.t.Fatalf("got %+v, %v; want the result %d", got.Message, got.Err, want)
	}
	return got.Message.Record
}

func (r *uniqueRig) mustFind(id string) {
	r.t.Helper()
	if got := r.must(shard.Found, lookUpEmail(r.email)); got.ID != id {
		r.t.Errorf("found %+v, want user %s", got, id)
	}
}

func TestALateReplyToAnEarlierStepIsIgnored(t *testing.T) {
	r := newUniqueRig(t, 10*time.Millisecond)
	writing := make(chan struct{})
	var reserved, written atomic.Bool

	r.nodes[0].SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
		if m.Op != shard.Reserve || reserved.Swap(true) {
			return fake.Respond, nil
		}
		response := r.store.Respond("db-0", m)
		<-writing
		return fake.Reject, response
	})
	r.nodes[1].SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
		if m.Op != shard.Create || written.Swap(true) {
			return fake.Respond, nil
		}
		close(writing)
		return fake.Silent, nil // so that the late reply arrives first
	})

	if got := r.must(shard.Created, r.write(shard.Create, r.ada, r.email)); got.ID != r.ada {
		t.Errorf("got %+v, want the user", got)
	}
	r.mustFind(r.ada)
}

func TestAFailoverBetweenSteps(t *testing.T) {
	for _, lookup := range []bool{false, true} {
		t.Run("lookup "+strconv.FormatBool(lookup), func(t *testing.T) {
			r := newUniqueRig(t, ample)
			if lookup {
				r.must(shard.Created, r.write(shard.Create, r.ada, r.email))
			}

			fail := sync.OnceFunc(func() {
				r.nodes[1].Stop()
				r.store.SetViews(fake.Without(1))
				r.nodes[2].SendViews(r.store.Current())
			})
			r.nodes[0].SetHook(func(*wire.Message) (fake.Action, *wire.Message) {
				fail()
				return fake.Respond, nil
			})

			if !lookup {
				r.must(shard.Created, r.write(shard.Create, r.ada, r.email))
			}
			r.mustFind(r.ada)
			r.must(shard.Taken, r.write(shard.Create, r.bob, r.email))
		})
	}
}

func TestADeadlineBeforeTheUsersWriteLeavesNoDoubt(t *testing.T) {
	for name, op := range map[string]shard.Op{"create": shard.Create, "update": shard.Update} {
		t.Run(name, func(t *testing.T) {
			r := newUniqueRig(t, ample)
			if op == shard.Update {
				r.must(shard.Created, r.write(shard.Create, r.ada, ""))
			}
			r.nodes[0].SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
				r.store.Respond("db-0", m)
				close(r.cancel)
				return fake.Silent, nil
			})

			if got := r.do(r.write(op, r.ada, r.email)); !errors.Is(got.Err, ErrDeadline) || got.UncertainAttempts != 0 {
				t.Errorf("got %+v, want a deadline without uncertain attempts", got)
			}

			// The abandoned reservation blocks nobody.
			r.nodes[0].SetHook(nil)
			r.cancel = nil
			r.must(shard.Missing, lookUpEmail(r.email))
			r.must(shard.Created, r.write(shard.Create, r.bob, r.email))
		})
	}
}

// The direct transport's caller can give up while it waits for a slot, or between two steps.
func TestACanceledWaveSendsNothing(t *testing.T) {
	r := newUniqueRig(t, ample)
	close(r.cancel)
	for _, op := range []shard.Op{shard.Create, shard.Delete} {
		if got := r.do(r.write(op, r.ada, r.email)); !errors.Is(got.Err, ErrDeadline) || got.UncertainAttempts != 0 {
			t.Errorf("got %+v, want a deadline without uncertain attempts", got)
		}
	}

	r.cancel = nil
	r.must(shard.Missing, lookUpEmail(r.email)) // it follows any reservation on its link
	if sent := writeIDs(r.nodes[0]); len(sent) > 0 {
		t.Errorf("sent %d reservations", len(sent))
	}
}

func TestAnUnansweredUserWriteIsUncertain(t *testing.T) {
	r := newUniqueRig(t, ample)
	r.nodes[1].SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
		r.store.Respond("db-1", m)
		close(r.cancel)
		return fake.Silent, nil
	})

	if got := r.do(r.write(shard.Create, r.ada, r.email)); !errors.Is(got.Err, ErrDeadline) || got.UncertainAttempts != 1 {
		t.Errorf("got %+v, want a deadline with one uncertain attempt", got)
	}

	r.nodes[1].SetHook(nil)
	r.cancel = nil
	r.must(shard.Taken, r.write(shard.Create, r.bob, r.email))
	r.mustFind(r.ada)
}

func TestARetryGetsItsFirstResultAfterTheValueHasMoved(t *testing.T) {
	r := newUniqueRig(t, ample)
	create, update := r.write(shard.Create, r.ada, r.email), r.write(shard.Update, r.ada, r.email)
	created := r.must(shard.Created, create)
	r.must(shard.Updated, r.write(shard.Update, r.ada, "other"))
	updated := r.must(shard.Updated, update)
	r.must(shard.Updated, r.write(shard.Update, r.ada, "other"))
	r.must(shard.Created, r.write(shard.Create, r.bob, r.email))

	if r.must(shard.Created, create) != created || r.must(shard.Updated, update) != updated {
		t.Error("a retry got another version of the user")
	}
	r.mustFind(r.bob)
}

func TestOtherRejectionsTakePrecedenceOverATakenValue(t *testing.T) {
	r := newUniqueRig(t, ample)
	r.must(shard.Created, r.write(shard.Create, r.ada, r.email))

	create, update := r.write(shard.Create, r.bob, r.email), r.write(shard.Update, r.bob, r.email)
	create.Conditions.IfMatch = api.TagList{Kind: shard.AnyVersion}
	update.Conditions.IfNoneMatch = api.TagList{Kind: shard.AnyVersion}

	r.must(shard.Mismatch, create)
	r.must(shard.Missing, r.write(shard.Update, r.bob, r.email))
	r.must(shard.Created, r.write(shard.Create, r.bob, ""))
	r.must(shard.Exists, r.write(shard.Create, r.bob, r.email))
	r.must(shard.Mismatch, update)
	if got := r.must(shard.Taken, r.write(shard.Update, r.bob, r.email)); got.Name != shard.EmailField {
		t.Errorf("got %+v, want the name of the field", got)
	}
}

func TestALookupEndsWhenItsConstraintIsNoLongerVerified(t *testing.T) {
	r := newUniqueRig(t, ample)
	r.must(shard.Created, r.write(shard.Create, r.ada, r.email))

	news := r.store.ChangeConstraints(shard.Constraint{Field: shard.EmailField, State: shard.Checking})
	r.nodes[0].SetHook(func(*wire.Message) (fake.Action, *wire.Message) {
		r.nodes[2].Send(news)
		return fake.Respond, nil
	})

	r.must(shard.Unreserved, lookUpEmail(r.email))
}

func TestAWaveForgetsItsLookup(t *testing.T) {
	r := newUniqueRig(t, ample)
	w := NextWave(nil, 1)
	w.Operations[0] = lookUpEmail(r.email)
	Do(r.router, w, host.Clock())

	w.Operations[0].Message = r.write(shard.Replace, r.ada, "").Message
	if got := Do(r.router, w, host.Clock())[0].Outcome; got.Err != nil || got.Message.Result != shard.Created {
		t.Errorf("got %+v, %v; want the result Created", got.Message, got.Err)
	}
}

func TestANewRouterWaitsForTheConstraints(t *testing.T) {
	router := &Router{Config: Config{Deadline: ample}, Views: NewViews(ViewSet{Changed: make(chan struct{})})}
	go func() {
		time.Sleep(10 * time.Millisecond)
		publishViews(router, ViewSet{Heard: true, Constraints: shard.Constraints{Revision: 2}})
	}()

	if got := AwaitConstraints(router, host.Clock()+int64(router.Config.Deadline)); got.Revision != 2 {
		t.Errorf("got %+v, want the first report's revision 2", got)
	}
}

func TestLaterStepsBypassASilentLeader(t *testing.T) {
	view := shard.View{Epoch: 1, Leader: 0, Backup: 1, InSync: true}
	set := &ViewSet{Views: []shard.View{view}, Nodes: make([]Node, 2),
		Constraints: shard.Constraints{Revision: 1, List: []shard.Constraint{uniqueEmail}}}

	for _, answered := range []int{view.Leader, view.Backup} {
		w := &Wave{Operations: []Operation{lookUpEmail("ada@example.org")}}
		op := &w.Operations[0]
		op.unique = uniqueJobFor(op, set)
		takeStep(nil, w, 0, &pass{views: set})

		op.Outcome = Outcome{Message: &wire.Message{Result: shard.Found, Record: shard.Record{Name: "ada"}}, node: answered}
		if takeStep(nil, w, 0, &pass{views: set, now: 1}); op.retry.node != answered {
			t.Errorf("node %d answered the first step, but the second goes to node %d", answered, op.retry.node)
		}
	}
}

func lookUpEmail(email string) Operation {
	return Operation{Message: wire.Message{Kind: wire.Get}, lookup: &uniqueJob{job: unique.Find(shard.EmailField, email)}}
}
