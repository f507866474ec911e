package replica

import (
	"slices"
	"strings"
	"testing"

	"tandem/shard"
	"tandem/shard/index"
)

// storedAda is the user that the writes in this file find in RocksDB.
var storedAda = shard.Record{ID: "a", Name: "Ada", Epoch: 1, LSN: 1, Attributes: `{"role":"admin"}`, Created: 10, Updated: 20}

func patch(text string) shard.Change {
	return shard.Change{Op: shard.Update, Fields: shard.HasAttributes, Attributes: text}
}

// asked returns a write to the user "a" at the wall time 100.
func asked(request byte, c shard.Change, stored shard.Record) Event {
	c.Request, c.ID = shard.RequestID{request}, "a"
	return Event{Kind: WriteAsked, Change: c, Deadline: 1000, Wall: 100,
		Lookup: Lookup{Exists: stored.ID != "", Current: stored}}
}

// commit gives writes to a leader without a backup, all before the first is stored. It returns the leader after it has
// stored them, and the replies in the order of the writes.
func commit(writes ...Event) (State, []shard.Reply) {
	r := replicaAt(0, shard.View{Epoch: 1, Leader: 0, Backup: 1}, 1000)
	r.Cache.Size = 1
	for i := range writes {
		writes[i].Caller = i
	}

	r, early := drive(r, writes...)
	r, late := drive(r, Event{Kind: DiskStored, LSN: r.Log.Submitted})

	replies := make([]shard.Reply, len(writes))
	for _, fx := range append(early, late...) {
		if fx.Kind == Answer {
			replies[fx.Caller.(int)] = fx.Reply
		}
	}

	return r, replies
}

func TestPatchesAreMergedIntoPendingWrites(t *testing.T) {
	r, replies := commit(
		asked(1, patch(`{"a":1}`), storedAda),
		asked(2, shard.Change{Op: shard.Update, Fields: shard.HasName, Name: "Eve"}, storedAda),
		asked(3, patch(`{"b":2,"role":null}`), storedAda))

	for i, want := range []string{`{"role":"admin","a":1}`, `{"role":"admin","a":1}`, `{"a":1,"b":2}`} {
		if got := replies[i]; got.Result != shard.Updated || got.Record.Attributes != want {
			t.Errorf("write %d: got %+v, want the attributes %s", i, got, want)
		}
	}

	want := shard.Record{ID: "a", Name: "Eve", Epoch: 1, LSN: 10, Attributes: `{"a":1,"b":2}`, Created: 10, Updated: 100}
	if got, _, _ := Unwritten(&r, "a"); got != want {
		t.Errorf("the overlay has %+v, want %+v", got, want)
	}
	if got := Cached(&r, "a"); got == nil || *got != want {
		t.Errorf("the row cache has %+v, want %+v", got, want)
	}
}

// The window is a source of repairs, so it must return the old values too (rule R108).
func TestEntriesHaveTheValuesThatPendingWritesLeft(t *testing.T) {
	writes := []Event{
		asked(1, patch(`{"role":"user"}`), storedAda),
		asked(2, patch(`{"other":1}`), storedAda),
		asked(3, shard.Change{Op: shard.Delete}, storedAda),
		asked(4, shard.Change{Op: shard.Create, Name: "Eve"}, storedAda),
	}
	for i := range writes {
		writes[i].IndexedFields = &index.Fields{shard.NumIndexes: "attributes.role"}
	}
	r, _ := commit(writes...)

	var got []string
	for _, e := range EntriesOf(CopyChunks(&r.Log.Window)) {
		got = append(got, e.Replaced)
	}
	want := []string{`{"attributes.role":["admin"]}`, `{"attributes.role":[]}`, `{"attributes.role":["user"]}`, ""}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAttributesCountTowardsACachedRow(t *testing.T) {
	r, _ := commit(asked(1, patch(`{"a":"`+strings.Repeat("x", maxRowText)+`"}`), storedAda))
	if got := Cached(&r, "a"); got != nil {
		t.Errorf("the row cache has %+v, want nothing", got)
	}
}

func TestReplaceSetsTheWholeUser(t *testing.T) {
	replace := shard.Change{Op: shard.Replace, Email: "e", Attributes: `{"n":null}`}
	want := shard.Record{ID: "a", Email: "e", Epoch: 1, LSN: 8, Attributes: `{"n":null}`, Created: 10, Updated: 100}
	if _, got := commit(asked(1, replace, storedAda)); got[0].Result != shard.Updated || got[0].Record != want {
		t.Errorf("an existing user: got %+v, want Updated and %+v", got[0], want)
	}

	want.Created = 100
	if _, got := commit(asked(1, replace, shard.Record{})); got[0].Result != shard.Created || got[0].Record != want {
		t.Errorf("a missing user: got %+v, want Created and %+v", got[0], want)
	}

	replace.Unless.Kind = shard.AnyVersion
	if _, got := commit(asked(1, replace, storedAda)); got[0].Result != shard.Mismatch {
		t.Errorf("with an unmet precondition: got %+v, want Mismatch", got[0])
	}
}

// A retry gets the original response, even after a later write and at a later time (rule R18).
func TestRetriesOfPatchesAndReplaces(t *testing.T) {
	replace := func(attributes string, created int64) shard.Change {
		return shard.Change{Op: shard.Replace, Fields: shard.HasCreated, Attributes: attributes, Created: created}
	}

	for name, c := range map[string]struct {
		stored       shard.Record
		first, other shard.Change
	}{
		"patch":                {storedAda, patch(`{"a":{"b":null},"role":null}`), patch(`{"a":1}`)},
		"removal of all":       {storedAda, patch(`null`), patch(`{"role":"admin"}`)},
		"patch, then removal":  {storedAda, patch(`{"a":1}`), patch(`null`)},
		"replace":              {storedAda, replace(`{"a":1,"b":null}`, 5), replace(`{"a":1}`, 5)},
		"creation time":        {storedAda, replace("", 5), replace("", 0)},
		"replace that creates": {shard.Record{}, replace(`{"a":1}`, 5), patch(`{"a":1}`)},
		"create":               {shard.Record{}, shard.Change{Op: shard.Create, Attributes: `{"a":1}`}, shard.Change{Op: shard.Create}},
	} {
		retry := asked(1, c.first, c.stored)
		retry.Wall++
		r, got := commit(asked(1, c.first, c.stored), asked(2, patch(`{"a":7}`), c.stored), retry,
			asked(1, c.other, c.stored))

		if got[0].Record.LSN != 8 || got[2] != got[0] || got[3].Result != shard.Reused || r.Log.Applied != 9 {
			t.Errorf("%s: got %+v, want the first reply for the retry, and then Reused", name, got)
		}
	}
}

func TestTimesAreRecordedAndNeverInvented(t *testing.T) {
	rename := shard.Change{Op: shard.Update, Fields: shard.HasName, Name: "Eve"}
	restore := shard.Change{Op: shard.Replace, Fields: shard.HasCreated, Created: 5}
	none, old := shard.Record{}, shard.Record{ID: "a", Epoch: 1, LSN: 1}

	for name, c := range map[string]struct {
		change           shard.Change
		stored           shard.Record
		created, updated int64
	}{
		"create":                        {shard.Change{Op: shard.Create}, none, 100, 100},
		"create that claims a time":     {shard.Change{Op: shard.Create, Fields: shard.HasCreated, Created: 5}, none, 100, 100},
		"update":                        {rename, storedAda, 10, 100},
		"delete":                        {shard.Change{Op: shard.Delete}, storedAda, 0, 0},
		"update of an old user":         {rename, old, 0, 100},
		"replace of an old user":        {shard.Change{Op: shard.Replace}, old, 0, 100},
		"replace with a time":           {restore, storedAda, 5, 100},
		"new user with a time":          {restore, none, 5, 100},
		"new user with an unknown time": {shard.Change{Op: shard.Replace, Fields: shard.HasCreated}, none, 0, 100},
	} {
		e := asked(1, c.change, c.stored)
		if _, got := commit(e); got[0].Record.LSN != 8 || got[0].Record.Created != c.created || got[0].Record.Updated != c.updated {
			t.Errorf("%s: got %+v, want the times %d and %d", name, got[0], c.created, c.updated)
		}
	}
}

func TestTheSizeIsCheckedAfterTheMerge(t *testing.T) {
	room := shard.MaxText - shard.RecordText(&storedAda) - len(`,"a":""`)
	fill := func(size int, more string) shard.Change {
		return patch(`{"a":"` + strings.Repeat("x", size) + `"` + more + `}`)
	}

	_, got := commit(
		asked(1, fill(room+1, ""), storedAda),
		asked(2, fill(room, ""), storedAda),
		asked(3, shard.Change{Op: shard.Update, Fields: shard.HasEmail, Email: "e"}, storedAda),
		asked(4, fill(room+1, `,"role":null`), storedAda))

	for i, want := range []shard.Result{shard.Oversized, shard.Updated, shard.Oversized, shard.Updated} {
		if got[i].Result != want {
			t.Errorf("write %d: got result %d, want %d", i, got[i].Result, want)
		}
	}
}
