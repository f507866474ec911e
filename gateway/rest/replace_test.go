package rest

import (
	"slices"
	"strconv"
	"testing"

	"tandem/wire/api"
)

// replaceLine returns a batch line that replaces a user, with further members of the line.
func replaceLine(id, members string) string { return lineOf("replace", put(id)+members) }

func TestReplaceSetsTheWholeUser(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)

	r.mustLine(201, lineOf("replace", `{"id":"a","name":"Ada","email":"","group":7,"attributes":{"a":1,"o":{"b":2}}}`))
	r.mustLine(200, lineOf("replace", withAttributes("a", `{"o":{"c":null}}`)))
	r.mustHave("a", `{"o":{"c":null}}`)
	r.mustLine(200, replaceLine("a", ""))
	r.mustHave("a", "")

	r.mustLine(422, lineOf("replace", `{"id":"a"}`), "name", "email", "group")
	r.mustLine(422, lineOf("replace", smallUser), "id")

	var ops []string
	for _, line := range r.readFeed("since=oldest") {
		if line.User.ID == "a" {
			ops = append(ops, line.Op)
		}
	}
	if want := []string{api.OpCreate, api.OpUpdate, api.OpUpdate}; !slices.Equal(ops, want) {
		t.Errorf("the feed has %q, want %q", ops, want)
	}
}

func TestReplaceSetsKeepsOrForgetsTheCreationTime(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)

	r.mustLine(201, replaceLine("a", ""))
	if got := r.metaOf("a"); got.Created == "" || got.Created != got.Updated {
		t.Errorf("got %+v, want a user that was created now", got)
	}

	for _, step := range []struct{ members, want string }{
		{`,"created":"2001-02-03T05:05:06.7891+01:00"`, "2001-02-03T04:05:06.789Z"},
		{"", "2001-02-03T04:05:06.789Z"},
		{`,"created":null`, ""},
		{"", ""},
		{`,"created":"9999-12-31T23:59:59.999Z"`, "9999-12-31T23:59:59.999Z"},
	} {
		r.mustLine(200, replaceLine("a", step.members))
		if got := r.metaOf("a"); got.Created != step.want || got.Updated == "" || got.Updated == got.Created {
			t.Errorf("after %q: got %+v, want it created at %q and updated now", step.members, got, step.want)
		}
	}

	for _, created := range []string{`""`, `"yesterday"`, `"2001-02-03"`, `"1969-12-31T00:00:00Z"`,
		`"9999-12-31T23:59:59-01:00"`, "981173106789", "{}", "true"} {
		r.mustLine(422, replaceLine("b", `,"created":`+created), "created")
	}
	for _, op := range []string{"create", "update"} {
		r.mustLine(422, lineOf(op, put("b")+`,"created":"2001-02-03T04:05:06Z"`), "created")
	}
	r.Must(404, "GET", "/api/user/b", "")

	// A line's time does not carry over to the next line.
	r.mustBatch(201, replaceLine("c", `,"created":null`), replaceLine("d", ""))
	if c, d := r.metaOf("c"), r.metaOf("d"); c.Created != "" || d.Created == "" {
		t.Errorf("got %+v and %+v, want a creation time only in the second", c, d)
	}
}

func TestReplaceHonoursPreconditions(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)

	r.mustLine(412, replaceLine("a", `,"if_match":"*"`))
	create := replaceLine("a", `,"if_none_match":"*","created":"2001-02-03T04:05:06Z"`)
	first := r.mustLine(201, create).Etag
	r.mustLine(412, create)

	conditional := replaceLine("a", `,"if_match":`+strconv.Quote(first))
	second := r.mustLine(200, conditional).Etag
	r.mustLine(412, conditional)
	if got := r.metaOf("a"); got.ETag != second || got.Created != "2001-02-03T04:05:06.000Z" {
		t.Errorf("got %+v, want the ETag %s and the given creation time", got, second)
	}
}
