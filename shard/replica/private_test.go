package replica

import (
	"testing"

	"tandem/shard"
)

// askedInPrivate returns a write to a user with the private attribute pin.
func askedInPrivate(c shard.Change, bits uint8) Event {
	c.Fields |= bits
	e := asked(1, c, shard.Record{ID: "a", Epoch: 1, LSN: 1, Attributes: `{"pin":{"n":1},"role":"admin"}`})
	e.Cluster = &Cluster{Private: []string{"pin", "totp"}}
	return e
}

func TestPrivateAttributeIsKeptUnlessTheWriteSaysOtherwise(t *testing.T) {
	replace := func(text string) shard.Change { return shard.Change{Op: shard.Replace, Attributes: text} }

	for _, c := range []struct {
		change shard.Change
		bits   uint8
		want   string
	}{
		{replace(""), shard.NoPrivate, `{"pin":{"n":1}}`},
		{replace(`{"a":{"pin":2}}`), shard.NoPrivate, `{"a":{"pin":2},"pin":{"n":1}}`},
		{replace(`{"totp":3}`), 0, `{"totp":3,"pin":{"n":1}}`},
		{replace(`{"pin":{"m":2}}`), 0, `{"pin":{"m":2}}`},
		{replace(`{"a":1}`), shard.ErasesPrivate, `{"a":1}`},
		{patch("null"), shard.NoPrivate, `{"pin":{"n":1}}`},
		{patch("null"), shard.ErasesPrivate, ""},
		{patch(`{"pin":null}`), 0, `{"role":"admin"}`},
	} {
		_, replies := commit(askedInPrivate(c.change, c.bits), askedInPrivate(c.change, c.bits))
		for attempt, got := range replies {
			if got.Result != shard.Updated || got.Record.Attributes != c.want {
				t.Errorf("attempt %d at %+v with the bits %d: got %+v, want %s", attempt, c.change, c.bits, got, c.want)
			}
		}
	}
}

func TestPrivateAttributeNeedsThePermission(t *testing.T) {
	_, replies := commit(askedInPrivate(patch(`{"a":1,"pin":null}`), shard.NoPrivate))
	if replies[0].Result != shard.Forbidden || replies[0].Field != "pin" || replies[0].Record != (shard.Record{}) {
		t.Errorf("got %+v, want only the forbidden key", replies[0])
	}

	_, replies = commit(askedInPrivate(patch(`{"a":1}`), shard.NoPrivate),
		askedInPrivate(patch(`{"pin":{"n":1}}`), shard.NoPrivate), askedInPrivate(patch(`{"pin":{"n":2}}`), shard.NoPrivate))
	if replies[1] != replies[2] || replies[1].Refusal != shard.Unavailable {
		t.Errorf("with a used request id, the right value got %+v and a wrong one %+v", replies[1], replies[2])
	}
}

// Rule R130.
func TestAnAccountChangesHandsOnlyWithThePermission(t *testing.T) {
	for name, c := range map[string]struct {
		change shard.Change
		hands  bool
	}{
		"a delete":                   {shard.Change{Op: shard.Delete}, true},
		"another email":              {shard.Change{Op: shard.Update, Fields: shard.HasEmail, Email: "b@x"}, true},
		"a replace with another":     {shard.Change{Op: shard.Replace, Email: "b@x"}, true},
		"the same email, and a name": {shard.Change{Op: shard.Update, Fields: shard.HasEmail | shard.HasName, Name: "B"}, false},
	} {
		withoutSecrets := askedInPrivate(c.change, shard.NoPrivate)
		withoutSecrets.Current.Attributes = `{"role":"admin"}`

		for i, e := range []Event{askedInPrivate(c.change, shard.NoPrivate), askedInPrivate(c.change, 0), withoutSecrets} {
			if _, replies := commit(e); (replies[0].Result == shard.Forbidden) != (c.hands && i == 0) {
				t.Errorf("%s, case %d: got %+v", name, i, replies[0])
			}
		}
	}

	backdated := askedInPrivate(shard.Change{Op: shard.Replace, Fields: shard.HasCreated, Created: 5}, shard.NoPrivate)
	backdated.Exists, backdated.Current = false, shard.Record{}
	if _, replies := commit(backdated); replies[0].Result != shard.Forbidden {
		t.Errorf("a new user with a creation time: got %+v, want Forbidden", replies[0])
	}
	backdated.Cluster = &Cluster{}
	if _, replies := commit(backdated); replies[0].Result != shard.Created {
		t.Errorf("the same where nothing is private: got %+v, want Created", replies[0])
	}
}
