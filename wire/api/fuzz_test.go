package api

import (
	"encoding/json"
	"errors"
	"net/url"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"tandem/shard"
	"tandem/shard/attributes"
)

// FuzzUser checks that the decoder agrees with encoding/json on what is valid JSON, and that accepted users round-trip.
func FuzzUser(f *testing.F) {
	for _, body := range []string{`{"id":"13AE742","name":"Ada","email":"ada@example.org","group":7}`, `{}`,
		`{"name":null,"name":1}`, `{"group":1e400}`, `[{"id":[]}]`, "{\"name\":\"\xff\"}",
		`{"name":"\ud83d\ude00"} x`, `{"id":"a","attributes":{"a":[1.0, {"\u0062":null}]},"meta":1}`} {
		f.Add([]byte(body), true)
		f.Add([]byte(body), false)
	}
	f.Fuzz(func(t *testing.T, body []byte, create bool) {
		required := uint8(HasID)
		if create {
			required = shard.HasName | shard.HasEmail | shard.HasGroup
		}
		user, have, bad, err := DecodeUser(&UserDecoder{}, body, required)
		switch {
		case err != nil && (!errors.Is(err, errJSON) || bad != nil):
			t.Fatalf("%v with %v", err, bad)
		case len(bad) > 0 && bad[len(bad)-1].Detail == attributes.TooDeep: // the rest of the body may be unread
			return
		case err == nil && !json.Valid(body):
			t.Fatalf("%q is no JSON: %v", body, bad)
		case err != nil || len(bad) > 0:
			return
		case have&required != required || !utf8.ValidString(user.Name+user.Email):
			t.Fatalf("%q gives %+v", body, user)
		case have&HasID != 0 && shard.CheckID(user.ID) != nil && (required&HasID == 0 || !shard.IsLegacyID(user.ID)):
			t.Fatalf("%q gives the id %q", body, user.ID)
		case have&HasID == 0:
			user.ID = "made"
		}
		again, _, bad, err := DecodeUser(&UserDecoder{}, AppendUser(nil, &user, Include{}), HasID)
		if err != nil || bad != nil || again != user {
			t.Fatalf("%+v became %+v, %v, %v", user, again, bad, err)
		}
	})
}

// FuzzCursor checks that only the output of EncodeCursor is accepted as a cursor.
func FuzzCursor(f *testing.F) {
	for _, text := range []string{"", EncodeCursor("13AE742"), EncodeCursor("count"), "Y2", "Yw", "%%%", "nonsense",
		EncodeCursor("."), EncodeCursor("0198c0de-7a11-7000-8000-0123456789ab") + "="} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		q, bad := ParseListQuery(url.Values{"after": {text}})
		mayExist := shard.CheckID(q.After) == nil || shard.IsLegacyID(q.After)
		if len(bad) == 0 && text != "" && (!mayExist || EncodeCursor(q.After) != text) {
			t.Fatalf("%q is taken for a cursor behind %q", text, q.After)
		}
	})
}

// FuzzQuery checks that accepted queries are within the limits, and that a user's cursor decodes to its id.
func FuzzQuery(f *testing.F) {
	for _, text := range []string{"", "offset=100&limit=100", "limit=0", "after=&limit=1000",
		"after=" + EncodeCursor("13AE742"), "offset=1&after=", "offset=1&offset=2", "limit=%zz"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		values, err := url.ParseQuery(text)
		if err != nil {
			return
		}
		q, bad := ParseListQuery(values)
		if len(bad) > 0 {
			return
		}
		if q.Limit < 1 || q.Limit > maxLimit || q.Walk && q.Offset != 0 || q.After != "" && !q.Walk {
			t.Fatalf("%q gives %+v", text, q)
		}
		again, bad := ParseListQuery(url.Values{"after": {EncodeCursor("a." + q.After)}})
		if fits := len(q.After) <= shard.MaxID-2; fits && (bad != nil || again.After != "a."+q.After) {
			t.Fatalf("%+v, %v", again, bad)
		}
	})
}

// FuzzTags checks that a version's tag round-trips, and that any other spelling never matches.
func FuzzTags(f *testing.F) {
	for _, text := range []string{`"1-2"`, `*`, `W/"1-2"`, `"a,b" , ,"1-2"`, `"01-2"`, `"1-2" "3-4"`, `"1-2-gzip"`, `"`, `W/`,
		`"1-2-0123abcd-gzip"`, "\t\"18446744073709551615-1\""} {
		f.Add(text, true)
		f.Add(text, false)
	}
	f.Fuzz(func(t *testing.T, text string, weak bool) {
		c, err := ParseTags(text, weak)
		switch {
		case err != nil && (!errors.Is(err, ErrInvalidTag) || c.Kind != 0 || c.Tags != nil):
			t.Fatalf("%v %v", c, err)
		case err == nil && (c.Kind != shard.OneOf && c.Kind != shard.AnyVersion ||
			c.Kind == shard.AnyVersion && c.Tags != nil):
			t.Fatalf("%q gives %v", text, c)
		}
		for _, v := range c.Tags {
			tag := strings.TrimSuffix(string(AppendTag(nil, v)), `"`)
			if v.Position.LSN == 0 || !strings.Contains(text, tag+`"`) && !strings.Contains(text, tag+GzipSuffix+`"`) {
				t.Fatalf("%q gives %s", text, tag)
			}
		}
		more, failed := ParseTags(text+`,"7-8"`, weak)
		if c.Kind == shard.OneOf && (failed != nil || len(more.Tags) < len(c.Tags) ||
			!slices.Contains(more.Tags, EntityTag{Position: shard.Position{Epoch: 7, LSN: 8}})) {
			t.Fatalf("%q and one more: %v %v", text, more, failed)
		}
	})
}
