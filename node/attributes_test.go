package main

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/attributes"
	"tandem/shard/search"
	"tandem/wire"
)

// writeAttributes returns a write with a new request id, and with attributes as given.
func writeAttributes(id string, op shard.Op, text string) *wire.Message {
	m := write(id, op, 1)
	_, _ = rand.Read(m.Request[:])
	m.Fields |= shard.HasAttributes
	m.Record.Attributes = text

	return m
}

// The subtests share a cluster, in which shard 0 has a user without attributes and then one with.
func TestAttributes(t *testing.T) {
	t.Parallel()
	wirings, view, ids := startCluster(t), shard.InitialView(testLayout, 0), idsOf(0, 3)
	replicas := []*bus.Wiring{wirings[view.Leader], wirings[view.Backup]}

	began := time.Now().UnixMilli()
	backup := connect(t, replicas[1])
	plain := backup.askServed(writeAttributes(ids[0], shard.Create, "")).Record
	if plain.Created < began || plain.Updated != plain.Created {
		t.Fatalf("create: got %+v, want both times at or after %d", plain, began)
	}

	replace := writeAttributes(ids[1], shard.Replace, `{"role":"admin","n":1.50}`)
	replace.Fields, replace.Record.Created = shard.HasCreated, 1000
	backup.askServed(replace)
	rich := backup.askServed(writeAttributes(ids[1], shard.Update, `{"role":null,"a":[]}`)).Record
	if rich.Attributes != `{"n":1.50,"a":[]}` || rich.Created != 1000 || rich.Updated < began {
		t.Fatalf("a relayed replace and patch: got %+v, want merged attributes and the given creation time", rich)
	}

	t.Run("invalid", func(t *testing.T) { testInvalidAttributes(t, connect(t, replicas[0]), ids[2]) })
	for _, w := range replicas {
		t.Run("reads at "+w.Config.Name, func(t *testing.T) { testReads(t, w, plain, rich) })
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
		if got := c.ask(writeAttributes(id, shard.Create, text)); got.Code != wire.BadRequest || !strings.Contains(got.Text, want) {
			t.Errorf("%s: got %+v, want BadRequest with %q", text, got, want)
		}
	}

	for _, created := range []int64{-1, shard.MaxTime + 1} {
		m := writeAttributes(id, shard.Replace, "")
		m.Fields, m.Record.Created = shard.HasCreated, created
		if got := c.ask(m); got.Code != wire.BadRequest {
			t.Errorf("the creation time %d: got %+v, want BadRequest", created, got)
		}
	}

	large := `{"a":"` + strings.Repeat("x", shard.MaxText) + `"}`
	if got := c.askServed(writeAttributes(id, shard.Create, large)); got.Result != shard.Oversized {
		t.Errorf("large attributes: got result %d, %q; want Oversized", got.Result, got.Text)
	}
}

// testReads checks that a gateway gets both users whole, however it reads them.
func testReads(t *testing.T, node *bus.Wiring, plain, rich shard.Record) {
	c := connect(t, node)

	for _, want := range []shard.Record{plain, rich} {
		if got := c.askServed(&wire.Message{Kind: wire.Get, ID: 2, Record: shard.Record{ID: want.ID}}); got.Record != want {
			t.Errorf("get: got %+v, want %+v", got, want)
		}
	}

	page := c.askServed(&wire.Message{Kind: wire.List, ID: 2, Limit: 10})
	if !slices.Contains(page.Records, plain) || !slices.Contains(page.Records, rich) {
		t.Errorf("list: got %+v, want both users", page)
	}

	hasN := &search.Query{Terms: []search.Term{{Field: `"n"`, Op: search.Present, Then: 1}}}
	hits := c.askServed(&wire.Message{Kind: wire.Search, ID: 2, Limit: 10, Selection: hasN})
	if !slices.Equal(hits.Records, []shard.Record{rich}) {
		t.Errorf("search: got %+v, want only %+v", hits, rich)
	}

	changes := &wire.Message{Kind: wire.Changes, ID: 2, Cursors: []wire.Cursor{{Origin: shard.FromOldest}}}
	var events []shard.Entry
	eventually(t, "the feed has all three writes", func() bool { events = c.ask(changes).Entries; return len(events) == 3 })
	if events[0].ID != plain.ID || events[2].Attributes != rich.Attributes {
		t.Errorf("changes: got %+v, want the plain user first and the merged attributes last", events)
	}
}
