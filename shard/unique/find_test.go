package unique

import (
	"testing"

	"tandem/shard"
)

// Once a constraint is dropped, another user can take a value before its owner gives it up.
func TestLookupFindsNobodyOnlyUnderItsRevision(t *testing.T) {
	verified := Known{Views: make([]shard.View, 3), Constraints: &shard.Constraints{Revision: 2,
		List: []shard.Constraint{{Field: shard.EmailField, State: shard.Verified}}}}
	dropped := Known{Views: verified.Views, Constraints: &shard.Constraints{Revision: 4}}
	reservation := &shard.Reply{Result: shard.Found, Record: shard.Record{Name: "ada"}}

	for name, c := range map[string]struct {
		known Known
		reply *shard.Reply
		want  shard.Result
	}{
		"still verified": {verified, reservation, shard.Missing},
		"dropped":        {dropped, &shard.Reply{Result: shard.Unreserved}, shard.Unreserved},
	} {
		job, _ := Step(Find(shard.EmailField, "ada@example.org"), verified, nil)
		job, _ = after(job, verified, reservation)
		job, next := after(job, c.known, &shard.Reply{Result: shard.Found, Record: shard.Record{ID: "ada"}})
		if next.Kind != ReadReservation || next.Requests[0].Change.Revision != 2 {
			t.Fatalf("%s: after an owner without the value, got %+v, want a read of the reservation in revision 2", name, next)
		}

		if _, next = after(job, c.known, c.reply); next.Kind != 0 || next.Reply.Result != c.want {
			t.Errorf("%s: got %+v, want the result %d", name, next, c.want)
		}
	}
}
