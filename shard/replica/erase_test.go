package replica

import (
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
