package replica

import (
	"reflect"
	"testing"

	"tandem/internal/fieldtest"
	"tandem/shard"
)

// filledWrite returns a write that carries every field of the filled user.
func filledWrite(op shard.Op, fields uint8, stored shard.Record) Event {
	user := fieldtest.Filled[shard.Record]()
	change := fieldtest.Filled[shard.Change]("Match", "Unless", "If", "Edits", "Revision", "Tokens")
	change.Op, change.Fields = op, fields

	e := asked(1, change, stored)
	e.Change.ID, e.Wall = user.ID, user.Updated

	return e
}

func TestWritesKeepEveryFieldOfAUser(t *testing.T) {
	const all = shard.HasName | shard.HasEmail | shard.HasGroup | shard.HasAttributes
	user := fieldtest.Filled[shard.Record]()
	blank := shard.Record{ID: user.ID, Created: user.Created}

	for name, write := range map[string]Event{
		"a replace":             filledWrite(shard.Replace, shard.HasCreated, shard.Record{ID: user.ID}),
		"an update of all":      filledWrite(shard.Update, all, blank),
		"an update of the name": filledWrite(shard.Update, shard.HasName, user),
	} {
		r, replies := commit(write, write)
		unwritten, _, _ := Unwritten(&r, user.ID)
		cached := Cached(&r, user.ID)
		if cached == nil {
			t.Fatalf("%s: the user is not cached", name)
		}

		want := user
		want.Epoch, want.LSN = r.View.Epoch, r.Log.Submitted
		fieldtest.Check(t, "the reply to "+name, replies[0].Record, want)
		fieldtest.Check(t, "the reply to a retry of "+name, replies[1].Record, want)
		fieldtest.Check(t, "the overlay after "+name, unwritten, want)
		fieldtest.Check(t, "the cache after "+name, *cached, want)
	}
}

func TestRetryMustRepeatEveryFieldOfAUser(t *testing.T) {
	for field := range reflect.TypeFor[shard.Record]().Fields() {
		original := filledWrite(shard.Replace, shard.HasCreated, shard.Record{})
		retry := original
		value := reflect.ValueOf(&retry.Change).Elem().FieldByName(field.Name)
		if !value.IsValid() { // the leader sets this field
			continue
		}
		value.SetZero()

		if _, replies := commit(original, retry); replies[1].Result != shard.Reused {
			t.Errorf("a write that differs in the field %s got the result %d, want Reused", field.Name, replies[1].Result)
		}
	}
}

func TestCacheKeepsEveryFieldOfAUser(t *testing.T) {
	user := fieldtest.Filled[shard.Record]()

	fieldtest.Check(t, "newRow", *newRow(user), user)
}

func TestWindowKeepsEveryFieldOfAnEntry(t *testing.T) {
	entry := fieldtest.Filled[shard.Entry]()
	var w Window
	remember(&w, []shard.Entry{entry}, 1)

	fieldtest.Check(t, "the window", EntriesOf(w.Chunks)[0], entry)
}
