package router

import (
	"errors"
	"strconv"
	"sync"
	"testing"

	"tandem/gateway/gatewaytest/fake"
	"tandem/shard"
	"tandem/wire"
)

// withLogins makes logins unique too, and returns the create of a user with one reservation at each node.
func (r *uniqueRig) withLogins(id string) Operation {
	const name = "attributes.logins" + shard.Each
	r.store.SetConstraints(r.nodes, shard.Constraint{Field: name, State: shard.Verified}, uniqueEmail)
	if !fake.Eventually(func() bool { return len(r.router.Views.Load().Constraints.List) == 2 }) {
		r.t.Fatal("the router did not learn the constraint")
	}

	var ledBy [3]string
	for i := range 100 {
		s, _ := shard.ShardOf(r.store.Layout, shard.ReservationID(name, strconv.Itoa(i)))
		ledBy[r.store.Views[s].Leader] = strconv.Itoa(i)
	}
	op := r.write(shard.Create, id, r.email)
	op.Message.Record.Attributes = `{"logins":["` + ledBy[1] + `","` + ledBy[2] + `"]}`

	return op
}

func TestReservationsAreRequestedTogether(t *testing.T) {
	r := newUniqueRig(t, ample)
	op := r.withLogins(r.ada)

	var arrived sync.WaitGroup
	for _, n := range r.nodes {
		arrived.Add(1)
		n.SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
			if m.Op == shard.Reserve {
				arrived.Done()
				arrived.Wait()
			}
			return fake.Respond, nil
		})
	}

	r.must(shard.Created, op)
}

func TestAFailedReservationLeavesNoDoubt(t *testing.T) {
	r := newUniqueRig(t, ample)
	op := r.withLogins(r.ada)
	r.nodes[2].SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
		if m.Op != shard.Reserve {
			return fake.Respond, nil
		}
		close(r.cancel)
		return fake.Silent, nil
	})

	got := r.do(op)
	if !errors.Is(got.Err, ErrDeadline) {
		t.Errorf("got the error %v, want %v", got.Err, ErrDeadline)
	}
	if got.UncertainAttempts != 0 {
		t.Errorf("got %d uncertain attempts, want 0: the user was certainly not written", got.UncertainAttempts)
	}
}

// The fake nodes name one missing token at a time.
func TestALeaderThatNamesOneTokenAtATimeGetsAll(t *testing.T) {
	r := newUniqueRig(t, ample)
	op := r.withLogins(r.ada)
	op.Message.Op = shard.Replace

	r.must(shard.Created, op)
	r.mustFind(r.ada)
}
