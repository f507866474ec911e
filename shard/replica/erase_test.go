package replica

import (
	"strings"
	"testing"

	"tandem/shard"
)

func erase(stored shard.Record) Event {
	e := asked(0, shard.Change{Op: shard.EraseUser}, stored)
	return e
}

func TestAnErasureFollowsEveryVersion(t *testing.T) {
	create := asked(1, shard.Change{Op: shard.Create, Name: "Ada"}, shard.Record{})
	remove := asked(2, shard.Change{Op: shard.Delete}, storedAda)

	for name, c := range map[string]struct {
		events []Event
		want   shard.Result
	}{
		"no such user":   {[]Event{erase(shard.Record{})}, shard.Created},
		"stored user":    {[]Event{erase(storedAda)}, shard.Exists},
		"pending create": {[]Event{create, erase(shard.Record{})}, shard.Exists},
		"pending delete": {[]Event{remove, erase(storedAda)}, shard.Created},
		"repeated":       {[]Event{erase(shard.Record{}), erase(shard.Record{})}, shard.Created},
	} {
		r, replies := commit(c.events...)
		got := replies[len(replies)-1]

		var want shard.Record
		if c.want == shard.Created {
			want.ID, want.Name = shard.ErasureID(shard.Position{Epoch: 1, LSN: r.Log.Applied}), shard.ErasureHash("a")
		}
		if got.Result != c.want || got.Record.ID != want.ID || got.Record.Name != want.Name {
			t.Errorf("%s: got %+v, want the result %d and %+v", name, got, c.want, want)
		}
	}
}

// Rule R129.
func TestTheFeedWithholdsWhatAnErasureCovers(t *testing.T) {
	create := func(request byte, id, name string) Event {
		e := asked(request, shard.Change{Op: shard.Create, Name: name}, shard.Record{})
		e.Change.ID = id
		return e
	}
	inherited := asked(0, shard.Change{Op: shard.EraseUser, Email: shard.FormatOrigin(shard.ErasureOrigin{})}, shard.Record{})
	inherited.Change.ID = shard.ErasureHash("b")
	r, _ := commit(create(1, "a", "Erased"), create(2, "b", "Other"), asked(3, shard.Change{Op: shard.Delete}, shard.Record{}),
		erase(shard.Record{}), create(4, "a", "Successor"), inherited)

	// A page that ends before the erasure must not have the user either.
	start := positionAt(r.Log.History, r.Log.Applied-6)
	for maxBytes, want := range map[int]string{1: "hidden", 1 << 20: "hidden b:Other a: a:hash a:Successor hidden"} {
		query := &shard.ChangesQuery{After: start, MaxBytes: maxBytes}
		_, effects := drive(r, Event{Kind: ChangesAsked, Query: query, Caller: "consumer"})

		var got []string
		for _, e := range effects[0].Reply.Changes.Entries {
			if shard.IsReservation(e.ID) {
				got = append(got, "hidden")
			} else {
				got = append(got, e.ID+":"+strings.Replace(e.Name, shard.ErasureHash("a"), "hash", 1))
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("got the events %q, want %s", got, want)
		}
	}
}
