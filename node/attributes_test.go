package main

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"tandem/internal/capability"
	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/shard/attributes"
	"tandem/wire"
)

// writeAttributes returns a write with a new request id, and with attributes as given.
func writeAttributes(id string, op wire.Op, text string) *wire.Message {
	m := write(id, op, 1)
	_, _ = rand.Read(m.Request[:])
	m.Fields |= wire.HasAttributes
	m.Record.Attributes = text

	return m
}

// The subtests share a cluster, in which shard 0 has a user without attributes and then one with.
func TestAttributes(t *testing.T) {
	t.Parallel()
	wirings, view, ids := startCluster(t), shard.InitialView(nodetest.Layout, 0), nodetest.IDs(0, 3)
	for _, w := range wirings {
		eventually(t, "attributes are active", func() bool { return w.State.Load().Version >= capability.Attributes })
	}
	replicas := []*bus.Wiring{wirings[view.Leader], wirings[view.Backup]}

	began := time.Now().UnixMilli()
	backup := connect(t, replicas[1])
	plain := backup.askServed(writeAttributes(ids[0], wire.Create, "")).Record
	if plain.Created < began || plain.Updated != plain.Created {
		t.Fatalf("create: got %+v, want both times at or after %d", plain, began)
	}

	replace := writeAttributes(ids[1], wire.Replace, `{"role":"admin","n":1.50}`)
	replace.Fields, replace.Record.Created = wire.HasCreated, 1000
	backup.askServed(replace)
	rich := backup.askServed(writeAttributes(ids[1], wire.Update, `{"role":null,"a":[]}`)).Record
	if rich.Attributes != `{"n":1.50,"a":[]}` || rich.Created != 1000 || rich.Updated < began {
		t.Fatalf("a relayed replace and patch: got %+v, want merged attributes and the given creation time", rich)
	}

	t.Run("invalid", func(t *testing.T) { testInvalidAttributes(t, connect(t, replicas[0]), ids[2]) })
	for _, w := range replicas {
		t.Run("old client at "+w.Config.Name, func(t *testing.T) { testOldClient(t, w, plain, rich) })
	}

	t.Run("text commands", func(t *testing.T) {
		want := fmt.Sprintf(`"attributes":{"n":1.50,"a":[]},"created":"1970-01-01T00:00:01.000Z","updated":%q}`,
			wire.FormatTime(rich.Updated))
		for _, got := range []string{line(t, replicas[0], "LIST 0 10"), line(t, replicas[1], "GET "+rich.ID)} {
			if !strings.Contains(got, want) {
				t.Errorf("got %s, want it to contain %s", got, want)
			}
		}
		if got := line(t, replicas[0], "GET "+plain.ID); strings.Contains(got, "attributes") {
			t.Errorf("got %s, want no attributes", got)
		}
	})
}

func testInvalidAttributes(t *testing.T, c client, id string) {
	tooDeep := `{"a":` + strings.Repeat("[", attributes.MaxDepth) + strings.Repeat("]", attributes.MaxDepth) + "}"
	for text, want := range map[string]string{
		`[1]`:           "expected an object",
		`{"a":`:         "malformed JSON",
		`{"a":1,"a":2}`: "attributes.a: repeated key",
		tooDeep:         attributes.TooDeep,
		`{"a": 1}`:      "without white space",
		`{"\u0061":1}`:  "optional escapes",
		`{}`:            "nothing for none",
		`null`:          "nothing for none",
	} {
		if got := c.ask(writeAttributes(id, wire.Create, text)); got.Code != wire.BadRequest || !strings.Contains(got.Text, want) {
			t.Errorf("%s: got %+v, want BadRequest with %q", text, got, want)
		}
	}

	for _, created := range []int64{-1, shard.MaxTime + 1} {
		m := writeAttributes(id, wire.Replace, "")
		m.Fields, m.Record.Created = wire.HasCreated, created
		if got := c.ask(m); got.Code != wire.BadRequest {
			t.Errorf("the creation time %d: got %+v, want BadRequest", created, got)
		}
	}

	large := `{"a":"` + strings.Repeat("x", shard.MaxText) + `"}`
	if got := c.askServed(writeAttributes(id, wire.Create, large)); got.Result != wire.Oversized {
		t.Errorf("large attributes: got result %d, %q; want Oversized", got.Result, got.Text)
	}
}

// testOldClient checks that a client of protocol version 4 gets an error only for the user with attributes (rule R66).
func testOldClient(t *testing.T, node *bus.Wiring, plain, rich wire.Record) {
	old := connectAs(t, node, capability.AttributeFrames-1)
	get := func(id string) *wire.Message {
		return &wire.Message{Kind: wire.Get, ID: 2, Record: wire.Record{ID: id}}
	}
	reason := shard.HiddenAttributes(rich.ID)

	plain.Created, plain.Updated = 0, 0
	if got := old.askServed(get(plain.ID)); got.Record != plain {
		t.Errorf("get: got %+v, want %+v", got, plain)
	}

	for name, m := range map[string]*wire.Message{"get": get(rich.ID), "update": writeAttributes(rich.ID, wire.Update, "")} {
		if got := old.askServed(m); got.Code != wire.BadRequest || got.Text != reason {
			t.Errorf("%s: got %+v, want BadRequest with %q", name, got, reason)
		}
	}
	eventually(t, "the list fails for good", func() bool {
		got := old.ask(&wire.Message{Kind: wire.List, ID: 2, Limit: 10})
		return got.Code == wire.Stuck && got.Text == reason
	})
	if got := old.askServed(writeAttributes(rich.ID, wire.Replace, "")); got.Code != wire.BadRequest {
		t.Errorf("replace: got %+v, want BadRequest", got)
	}
	if got := connect(t, node).askServed(get(rich.ID)); got.Record != rich {
		t.Errorf("after the refused writes: got %+v, want %+v", got, rich)
	}

	changes := &wire.Message{Kind: wire.Changes, ID: 2, Cursors: []wire.Cursor{{Origin: wire.FromOldest}}}
	var got *wire.Message
	eventually(t, "the feed responds", func() bool { got = old.ask(changes); return got.Runs[0].State == wire.RunFound })
	if len(got.Entries) != 1 || got.Entries[0].ID != plain.ID {
		t.Fatalf("changes: got %+v, want only the write before the first attributes", got.Entries)
	}

	changes.Cursors[0] = wire.Cursor{After: wire.LogPosition{Epoch: plain.Epoch, LSN: plain.LSN}}
	eventually(t, "the feed names the user", func() bool {
		if got = old.ask(changes); got.Runs[0].State != wire.RunUnavailable {
			t.Fatalf("further changes: got %+v, want the shard unavailable", got)
		}
		return strings.Contains(got.Text, reason)
	})
}
