package index

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"tandem/shard"
	"tandem/shard/search"
)

func TestCheckName(t *testing.T) {
	longest := "attributes." + strings.Repeat("k", 128)

	for _, name := range []string{"email", "group", "name", "created", "updated", "attributes.org", "attributes.name",
		"attributes.größe", longest, "attributes.a.b", "attributes.a.b.c", longest[:len(longest)-2] + ".k"} {
		if err := CheckName(name); err != nil {
			t.Errorf("%q: %v", name, err)
		}
	}

	for _, name := range []string{"", "id", "org", "Name", "attributes", "attributes.", "attributes.a.", "attributes.a,b",
		"attributes.a b", `attributes.a"`, `attributes.a\`, "attributes.\x01", "attributes.\xff", "email:unique",
		"attributes.org:unique", longest + "k", longest + ".k", "attributes..a", "attributes.a..b", "attributes.a.b c",
		"attributes.a.b:unique"} {
		if err := CheckName(name); !errors.Is(err, shard.ErrIndexName) {
			t.Errorf("%q: got %v, want ErrIndexName", name, err)
		}
	}
}

func TestParseList(t *testing.T) {
	const eight = "attributes.a,attributes.b,attributes.c,attributes.d,attributes.e,created,name,updated"

	for text, want := range map[string]List{
		"":                                 {},
		"group,email":                      {BuiltIn: both},
		"name":                             {Fields: []string{"name"}},
		"name, created ,name,group,email":  {BuiltIn: both, Fields: []string{"created", "name"}},
		"attributes.a:unique,attributes.a": {Fields: []string{"attributes.a"}, Unique: []string{"attributes.a"}},
		eight + ",name,email,group":        {BuiltIn: both, Fields: strings.Split(eight, ",")},
	} {
		if got, err := ParseList(text); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v, error %v; want %+v", text, got, err, want)
		}
	}

	for text, want := range map[string]error{
		"id":                    shard.ErrIndexName,
		"name,":                 shard.ErrIndexName,
		"name,attributes.a..b":  shard.ErrIndexName,
		eight + ",attributes.f": ErrTooManyFields,
	} {
		if _, err := ParseList(text); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", text, err, want)
		}
	}

	for _, text := range []string{"name:unique", "attributes.a.b:unique"} {
		if got, err := ParseList(text); err == nil {
			t.Errorf("%q: got %+v, want an error", text, got)
		}
	}
}

// Other releases read this text from entries.
func TestReplacedHasOnlyTheValuesThatChange(t *testing.T) {
	fields := Fields{shard.NumIndexes: "name", "", "attributes.org", "attributes.tags", "updated"}
	before := shard.Record{Name: "Ada", Attributes: `{"x":{"tags":1},"org":["a"]}`, Updated: 5}
	after := shard.Record{Name: "Ada", Attributes: `{"org":["b"]}`, Updated: 6}

	want := `{"name":[],"attributes.org":[["a"]],"attributes.tags":[],"updated":[5]}`
	if got := replacedBy(&fields, &before, &after, shard.Updated); got != want {
		t.Errorf("an update: got %s, want %s", got, want)
	}

	// An object is listed under its keys, so what they hold does not matter.
	one := Fields{shard.NumIndexes: "attributes.orgs"}
	if got := update(&one, `{"orgs":{"a":"member"}}`, `{"orgs":{"a":"admin"}}`).Replaced; got != `{"attributes.orgs":[]}` {
		t.Errorf("another role: got %s, want no value", got)
	}

	// A user without a value has a record too, which a delete must remove.
	want = `{"name":["Ada"],"attributes.org":[["a"]],"attributes.tags":[null],"updated":[5]}`
	if got := replacedBy(&fields, &before, &shard.Record{}, shard.Deleted); got != want {
		t.Errorf("a delete: got %s, want %s", got, want)
	}
}

// A gateway hides a private attribute by the top-level key of a term's field.
func TestANestedIndexBelongsToItsTopLevelKey(t *testing.T) {
	field := TermField("attributes.secret.pin")
	if key, _ := search.TopKey(field); key != "secret" || field != search.Path("", "secret", "pin") {
		t.Errorf("got the field %q with the top-level key %q", field, key)
	}
}
