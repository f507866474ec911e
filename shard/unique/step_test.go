package unique

import (
	"testing"

	"tandem/shard"
)

const ms = 1000 * 1000

// knownIn returns a cluster of one shard with unique emails, whose last request took 10 ms.
func knownIn(epoch uint64) Known {
	return Known{Took: 10 * ms, Views: []shard.View{{Epoch: epoch}},
		Constraints: &shard.Constraints{Revision: 2, List: []shard.Constraint{{Field: "email", State: shard.Verified}}}}
}

// after is Step for a round of one request.
func after(job Job, known Known, reply *shard.Reply) (Job, Next) {
	return Step(job, known, []shard.Reply{*reply})
}

// signUp returns the create of a user after the given response to its first Reserve.
func signUp(result shard.Result, owner string) (Job, Next) {
	job, next := Step(Write(shard.Create, &shard.Record{ID: "a", Email: "e"}), knownIn(1), nil)
	return after(job, knownIn(1), &shard.Reply{Result: result,
		Record: shard.Record{ID: next.Requests[0].Change.ID, Name: owner, Group: 1, Epoch: 1, LSN: 1}})
}

func TestWriterLeavesItsRivalTheTimeForARequest(t *testing.T) {
	if _, next := signUp(shard.Exists, "b"); next.Kind != Fence || next.Pause < 10*ms || next.Pause >= 20*ms {
		t.Errorf("after meeting an owner: got %+v, want a fence in 10 to 20 ms", next)
	}

	for epoch, least := range map[uint64]int64{1: 10 * ms, 2: 0} { // a view change voids a token without any rival
		job, next := signUp(shard.Created, "a")
		if next.Kind != WriteUser || next.Pause != 0 {
			t.Fatalf("after reserving: got %+v, want the write at once", next)
		}

		void := &shard.Reply{Result: shard.Unreserved,
			Record: shard.Record{ID: next.Requests[0].Change.Tokens[0].Reservation}, Field: "email"}
		if _, next = after(job, knownIn(epoch), void); next.Kind != Reserve || next.Pause < least || next.Pause > 2*least {
			t.Errorf("with a void token in epoch %d: got %+v, want to reserve after %d ns or more", epoch, next, least)
		}
	}
}

func TestWriterDoesNotPauseWithoutARival(t *testing.T) {
	job, _ := signUp(shard.Exists, "b")
	later := knownIn(1)
	later.Constraints.Revision++
	if _, next := after(job, later, &shard.Reply{Result: shard.Unreserved}); next.Kind != Reserve || next.Pause != 0 {
		t.Errorf("after the constraints changed: got %+v, want to reserve at once", next)
	}

	job, _ = after(Written("a"), knownIn(1), &shard.Reply{Result: shard.Unreserved, Record: shard.Record{ID: "#1"}})
	retried := knownIn(2)
	retried.Took = 0
	owned := &shard.Reply{Result: shard.Exists, Record: shard.Record{ID: "#1", Name: "b"}}
	if _, next := after(job, retried, owned); next.Kind != Fence || next.Pause != 0 {
		t.Errorf("after a failover: got %+v, want to fence at once", next)
	}

	for owner, kind := range map[string]Kind{"a": Reserve, "c": Fence} {
		job, _ = signUp(shard.Exists, "b")
		job, _ = after(job, knownIn(1), &shard.Reply{Result: shard.Missing})
		changed := &shard.Reply{Result: shard.Mismatch, Record: shard.Record{ID: "#1", Name: owner}}
		if _, next := after(job, retried, changed); next.Kind != kind || (next.Pause > 0) != (kind == Fence) {
			t.Errorf("after a takeover for %s: got %+v, want the kind %d, and a pause only for a rival", owner, next, kind)
		}
	}
}
