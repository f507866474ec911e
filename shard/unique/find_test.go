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

func TestRecheckNoticesEveryChangeOfAReservation(t *testing.T) {
	knownAt := func(revision uint64) Known {
		return Known{Views: make([]shard.View, 3), Constraints: &shard.Constraints{Revision: revision,
			List: []shard.Constraint{{Field: shard.EmailField, State: shard.Verified}}}}
	}
	writtenAt := func(lsn uint64) *shard.Reply {
		return &shard.Reply{Result: shard.Found, Record: shard.Record{Name: "ada", Epoch: 1, LSN: lsn}}
	}

	// The lookup's own second read must not hide a change.
	lookup, _ := Step(Find(shard.EmailField, "ada@example.org"), knownAt(2), nil)
	lookup, _ = after(lookup, knownAt(2), writtenAt(5))
	lookup, _ = after(lookup, knownAt(2), &shard.Reply{Result: shard.Found, Record: shard.Record{ID: "ada"}})
	lookup, _ = after(lookup, knownAt(2), writtenAt(6))
	if former := FormerOwners(&lookup); len(former) != 1 || former[0].ID != "ada" {
		t.Errorf("got the former owners %+v, want ada", former)
	}

	for name, c := range map[string]struct {
		revision uint64
		reply    *shard.Reply
		want     shard.Result
	}{
		"unchanged":            {2, writtenAt(5), shard.Found},
		"the same owner again": {2, writtenAt(6), shard.Mismatch},
		"swept":                {2, &shard.Reply{Result: shard.Missing}, shard.Mismatch},
		"other constraints":    {4, writtenAt(5), shard.Mismatch},
	} {
		job, _ := Step(Recheck(&lookup), knownAt(c.revision), nil)
		if _, next := after(job, knownAt(c.revision), c.reply); next.Kind != 0 || next.Reply.Result != c.want {
			t.Errorf("%s: got %+v, want the result %d", name, next, c.want)
		}
	}
}
