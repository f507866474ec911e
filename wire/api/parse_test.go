package api

import (
	"errors"
	"net/url"
	"slices"
	"strings"
	"testing"

	"tandem/shard"
)

func TestPrevPastTheEnd(t *testing.T) {
	for offset, want := range map[uint64]string{0: "", 30: "0", 100: "0", 130: "30", 250: "150", 300: "200", 900: "200"} {
		text := LinkHeader(&ListQuery{Offset: offset, Limit: 100}, 250, 0, "")
		if got := strings.Contains(text, `"prev"`); got != (want != "") {
			t.Errorf("offset %d: got %s, want a link to a previous page: %t", offset, text, want != "")
		}
		if want != "" && !strings.Contains(text, `<?offset=`+want+`&limit=100>; rel="prev"`) {
			t.Errorf("offset %d: got %s, want the previous page at %s", offset, text, want)
		}
	}
	text := LinkHeader(&ListQuery{Offset: 7, Limit: 100}, 0, 0, "")
	if !strings.Contains(text, `<?offset=0&limit=100>; rel="prev"`) {
		t.Errorf("nobody is there: %s", text)
	}
	for next, want := range map[string]bool{"a": true, "": false} {
		if text := LinkHeader(&ListQuery{Walk: true, Limit: 100}, 250, 40, next); strings.Contains(text, `rel="next"`) != want {
			t.Errorf("a walk's short page, with the cursor %q: %s", next, text)
		}
	}
}

func TestIDsInBodies(t *testing.T) {
	for id, good := range map[string]bool{"13AE742": true, "a": true, "A-z_0.9~": true, "counts": true, "Count": true,
		strings.Repeat("x", 128): true,
		"":                       false, "count": false, "changes": false, ".": false, "..": false, strings.Repeat("x", 129): false, "a b": false,
		"é": false, "a/b": false, "a%b": false} {
		user, have, bad, err := DecodeUser(&UserDecoder{}, []byte(`{"name":"n","id":"`+id+`","email":"e","group":1}`), needed)
		if err != nil || (len(bad) == 0) != good || have&HasID == 0 || good && user.ID != id {
			t.Errorf("%q: %v %v", id, bad, err)
		}
	}
}

const needed = shard.HasName | shard.HasEmail | shard.HasGroup

func TestMalformedJSON(t *testing.T) {
	for body, at := range map[string]string{
		``: "byte 0", ` `: "byte 1", `{`: "byte 1", `{"name":`: "byte 8", `{"name":"a"`: "byte 11",
		`{"name":"a",}`: "byte 11", `{"name" "a"}`: "byte 8", `{name:"a"}`: "byte 2",
		`{"name":'a'}`: "byte 8", `{"group":01}`: "byte 10", `{"group":1.}`: "byte 11", `{"group":+1}`: "byte 9",
		`{"group":NaN}`: "byte 9", `{"x":[1,2}`: "byte 9", `{1:2}`: "byte 1",
		"{\"name\":\"\xff\"}": "byte 9", `{"name":"\ud800"}`: "byte 9", `{"name":"\x"}`: "byte 9",
		"{\"name\":\"a\nb\"}": "byte 10", "{\"\xff\":1}": "byte 2",
		`{} {}`: "byte 3", `{}x`: "byte 2", `{}]`: "byte 2", `[1`: "byte 2", `[] 1`: "byte 3", `nul`: "byte 3",
		`"a`: "byte 2", "\xef\xbb\xbf{}": "byte 0",
	} {
		_, _, bad, err := DecodeUser(&UserDecoder{}, []byte(body), needed)
		if !errors.Is(err, errJSON) || !strings.Contains(err.Error(), at) {
			t.Errorf("%q: %v, expected %q; fields %v", body, err, at, bad)
		}
	}
}

func TestSchema(t *testing.T) {
	const rest = `"name":"n","email":"e","group":1`
	for body, want := range map[string]string{
		`{` + rest + `}`: "", ` {` + rest + "}\r\n\t ": "", `{"id":"count",` + rest + `}`: "id",
		`{"id":"",` + rest + `}`: "id", `{"id":"a/b",` + rest + `}`: "id",
		`{"id":7,` + rest + `}`: "id", `{}`: "name email group", `{"name":"n"}`: "email group",
		`{` + rest + `,"shoe":1,"hat":{"name":null}}`: "shoe hat",
		`{` + rest + `,"name":"m"}`:                   "name", `{` + rest + `,"Name":"m"}`: "Name", `{` + rest + `,"":1}`: "",
		`{"name":null,"email":null,"group":null}`: "name email group",
		`{"id":null,` + rest + `}`:                "id", `{"name":1,"email":[],"group":"1"}`: "name email group",
		`{"name":true,"email":{},"group":false}`: "name email group",
		`{"name":"n","email":"e","group":1.0}`:   "group", `{"name":"n","email":"e","group":1e2}`: "group",
		`{"name":"n","email":"e","group":9223372036854775808}`:  "group",
		`{"name":"n","email":"e","group":-9223372036854775808}`: "", `{"na\u006de":"n","email":"e","group":-0}`: "",
		`{"name":"","email":"","group":0}`: "",
		`{"name":1,"name":2,"email":"e"}`:  "name name group", `[]`: "", `null`: "", `1`: "", `"a"`: "",
	} {
		_, _, bad, err := DecodeUser(&UserDecoder{}, []byte(body), needed)
		got := []string{}
		for _, f := range bad {
			got = append(got, f.Field)
			if f.Detail == "" {
				t.Errorf("%s: %q without a detail", body, f.Field)
			}
		}
		refused := want != "" || !strings.HasPrefix(strings.TrimSpace(body), "{") || strings.Contains(body, `"":1`)
		if err != nil || strings.Join(got, " ") != want || (len(bad) > 0) != refused {
			t.Errorf("%s: names %q, expected %q; %v", body, got, want, err)
		}
	}
}

func TestFieldsOfAnUpdate(t *testing.T) {
	for body, want := range map[string]uint8{`{"id":"a"}`: 0, `{"id":"a","name":"n"}`: shard.HasName,
		`{"email":"e","id":"a"}`: shard.HasEmail, `{"id":"a","group":0}`: shard.HasGroup,
		`{"id":"a","group":1,"name":"n","email":"e"}`: needed} {
		user, have, bad, err := DecodeUser(&UserDecoder{}, []byte(body), HasID)
		if err != nil || bad != nil || have&^HasID != want || user.ID != "a" {
			t.Errorf("%s: %+v, fields %b, expected %b; %v %v", body, user, have, want, bad, err)
		}
	}
	if _, _, bad, _ := DecodeUser(&UserDecoder{}, []byte(`{"name":"n"}`), HasID); !slices.Equal(bad, []FieldError{{"id", "required"}}) {
		t.Errorf("%v", bad)
	}
}

func TestTextSurvives(t *testing.T) {
	for _, text := range []string{"", "é", "日本語", "😀", `"\/`, "a\x00b\n\t\u2028<>&", strings.Repeat("x", 5000)} {
		want := shard.Record{ID: "a", Name: text, Email: text, Group: -1 << 63}
		user, _, bad, err := DecodeUser(&UserDecoder{}, AppendUser(nil, &want, Include{}), needed)
		if err != nil || bad != nil || user != want {
			t.Errorf("%q: %+v %v %v", text, user, bad, err)
		}
	}
}

func TestTags(t *testing.T) {
	if got := string(AppendTag(nil, EntityTag{Position: shard.Position{Epoch: 1, LSN: 1 << 63}})); got != `"1-9223372036854775808"` {
		t.Error(got)
	}
	one, other := EntityTag{Position: shard.Position{Epoch: 1, LSN: 2}}, EntityTag{Position: shard.Position{Epoch: 3, LSN: 4}}
	suffixed := EntityTag{one.Position, "-0123abcd"}
	for text, want := range map[string][]EntityTag{
		`"1-2-0123abcd"`: {suffixed}, `"1-2-0123abcd-gzip", "1-2-gzip"`: {suffixed, one}, `"1-2-"`: {}, `"1--0123abcd"`: {},
		`"1-2"`: {one}, ` "1-2" `: {one}, `"1-2","1-2"`: {one}, `, "1-2" ,,`: {one}, `W/"1-2"`: {}, `"1-2-3"`: {}, `"1"`: {},
		`""`: {}, `"+1-2"`: {}, `"01-2"`: {}, `"1-2",W/"3-4"`: {one},
		`"a,b"`: {}, `"a,b","1-2"`: {one}, `"3-4","1-2"`: {other, one}, `"-"`: {}, `"18446744073709551616-1"`: {},
		`"0-0"`: {}, `"1-0"`: {}, `"*"`: {}, "\"\xff\"": {},
	} {
		if c, err := ParseTags(text, false); err != nil || c.Kind != shard.OneOf || !slices.Equal(c.Tags, want) {
			t.Errorf("%s: %v %v, expected %v", text, c, err, want)
		}
	}
	if c, err := ParseTags(`W/"1-2"`, true); err != nil || !slices.Equal(c.Tags, []EntityTag{one}) {
		t.Errorf("weak: %v %v", c, err)
	}
	if c, err := ParseTags(" * ", false); err != nil || c.Kind != shard.AnyVersion {
		t.Errorf("star: %v %v", c, err)
	}
	for _, text := range []string{",", "1-2", `"1-2`, `1-2"`, `w/"1-2"`, `"1-2" "1-2"`, `*, "1-2"`, `"1-2", *`, `"a"b"`,
		"\"a\x01\"", "", `**`, `W/*`} {
		if c, err := ParseTags(text, false); !errors.Is(err, ErrInvalidTag) {
			t.Errorf("%s: %v %v, expected an error", text, c, err)
		}
	}
}

func TestALongQueryHasOneLink(t *testing.T) {
	q, _ := ParseListQuery(url.Values{"email": {strings.Repeat("é", 400)}})
	for total, want := range map[uint64]string{100: `rel="self"`, 101: `offset=100&limit=100>; rel="next"`} {
		got := LinkHeader(&q, total, 100, "")
		if links := strings.Count(got, "rel="); links != 1 {
			t.Errorf("with %d users: got %d links, want 1", total, links)
		}
		if !strings.HasSuffix(got, want) {
			t.Errorf("with %d users: got %s, want it to end in %s", total, got, want)
		}
	}
}
