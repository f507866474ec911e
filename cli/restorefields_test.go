package cli

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"tandem/cli/internal/command"
)

// backedUp returns a rig with some users, given by their attributes, and the arguments that undo all later changes.
func backedUp(t *testing.T, users map[string]string) (*rig, []string) {
	t.Helper()
	r, dir := newRig(t, ample, ample), t.TempDir()
	r.setAttributes(t, users)
	r.run(t, 0, "", "backup", dir)

	return r, []string{"restore", dir, "--overwrite"}
}

func (r *rig) setAttributes(t *testing.T, users map[string]string) {
	t.Helper()
	for id, attributes := range users {
		r.applyLines(t, replaceLine(id, attributes, `"`+longAgo+`"`))
	}
}

func TestUndoOfFieldsLeavesTheRest(t *testing.T) {
	t.Parallel()
	cases := map[string]struct{ then, now, want string }{
		"nested":   {`{"s":{"a":1,"b":1},"n":1}`, `{"s":{"a":2,"b":2},"n":2}`, `{"s":{"a":1,"b":2},"n":2}`},
		"absent":   {`{"n":1}`, `{"s":{"a":2,"b":2},"o":null}`, `{"s":{"b":2}}`},
		"removed":  {`{"s":{"a":1,"b":1}}`, `null`, `{"s":{"a":1}}`},
		"object":   {`{"o":{"x":1.0}}`, `{"o":{"x":1,"y":2},"n":null}`, `{"o":{"x":1.0},"n":null}`},
		"nulls":    {`{"o":{"x":null},"s":{"a":null}}`, `{"o":5}`, `{"o":{"x":null},"s":{"a":null}}`},
		"quoted":   {`{"a.\"":[1]}`, `{"a.\"":[2],"a":3}`, `{"a.\"":[1],"a":3}`},
		"right":    {`{"o":{"x":1,"y":2},"s":{"a":1}}`, `{"s":{"a":1},"o":{"y":2,"x":1},"n":2}`, ""},
		"noParent": {`{"s":{"a":1}}`, `{"s":"text"}`, ""},
	}
	then, now := map[string]string{"gone": `{"o":1}`, "reused": `{"o":1}`}, map[string]string{"newer": `{"o":2}`}
	for id, c := range cases {
		then[id], now[id] = c.then, c.now
	}
	r, undo := backedUp(t, then)
	r.setAttributes(t, now)
	r.applyLines(t, `{"op":"delete","user":{"id":"gone"}}`, replaceLine("reused", `{"o":2}`, `"2200-01-01T00:00:00Z"`),
		`{"op":"update","user":{"id":"nested","name":"bad","group":8}}`)
	undo = append(undo, "--fields=name,attributes.s.a,attributes.o", `--fields=attributes."a.\""`)

	said := r.run(t, 0, "0 users would be created, 6 changed and 0 deleted; 1 is as", append(undo, "--dry-run")...)
	expectMention(t, said, "update nested\n  name: \"bad\" -> \"\"\n"+`  attributes.s: {"a":2,"b":2} -> {"a":1,"b":2}`+"\n")
	if strings.Contains(said, "group:") || strings.Contains(said, "attributes.n") || strings.Contains(said, "--private") {
		t.Errorf("the dry run mentions other fields:\n%s", said)
	}

	said = r.run(t, command.Differs, "0 users created, 6 changed and 0 deleted; 1 was as", undo...)
	expectMention(t, said, "which --fields leaves alone: 3")
	expectMention(t, said, `"noParent" rejected: a path in --fields leads through`)
	for id, c := range cases {
		if c.want == "" {
			c.want = c.now
		}
		r.expectAttributes(t, id, c.want)
	}
	r.expectAttributes(t, "reused", `{"o":2}`)
	r.run(t, exitNotFound, "", "user", "get", "gone")
	expectMention(t, r.wholeUsers(t)["nested"], "  8 ")
	r.run(t, command.Differs, "0 changed and 0 deleted; 7 were as", undo...)
}

func TestUndoOfFieldsBesideAnApplication(t *testing.T) {
	t.Parallel()
	const always = 1000
	for name, c := range map[string]struct {
		then, now string
		writes    int64  // how many of the undo's writes the application overtakes
		last      string // what the application does before the second, if anything
		code      int
		want      string // "" if the user is deleted
	}{
		"a text":         {then: `"a"`, now: `"50%*"`, writes: always, want: `"a"`},
		"a large number": {then: `[1,null]`, now: `12345678901234567890123`, writes: always, want: `[1,null]`},
		"an empty value": {then: `{"a":1}`, now: `""`, writes: always, want: `{"a":1}`},
		"a lost object":  {then: `{"a":1}`, now: `[]`, writes: 5, want: `{"a":1}`},
		"a null":         {then: `1`, now: `null`, writes: always, want: `1`},
		"an object":      {then: `{"a":1,"b":2}`, now: `{"a":0,"c":3}`, writes: always, want: `{"a":1,"b":2}`},
		"an array":       {then: `[1]`, now: `[2]`, writes: 5, want: `[1]`},
		"an old null":    {then: `{"a":null}`, now: `1`, writes: 5, want: `{"a":null}`},
		"no pause":       {then: `[1]`, now: `[2]`, writes: always, code: command.Differs, want: `[2]`},
		"the field changes": {then: `1`, now: `2`, writes: 1, code: command.Differs, want: `3`,
			last: `{"op":"update","user":{"id":"ada","attributes":{"v":3}}}`},
		"the field gets an empty value": {then: `1`, now: `null`, writes: 1, code: command.Differs, want: `""`,
			last: `{"op":"update","user":{"id":"ada","attributes":{"v":""}}}`},
		"the id is reused": {then: `1`, now: `2`, writes: 1, code: command.Differs, want: `2`,
			last: replaceLine("ada", `{"v":2,"seen":1}`, `"2200-01-01T00:00:00Z"`)},
		"the user is deleted": {then: `1`, now: `2`, writes: 1, code: command.Differs,
			last: `{"op":"delete","user":{"id":"ada"}}`},
	} {
		t.Run(name, func(t *testing.T) {
			r, undo := backedUp(t, map[string]string{"ada": `{"v":` + c.then + `}`})
			r.setAttributes(t, map[string]string{"ada": `{"v":` + c.now + `}`})

			var attempts atomic.Int64
			gateway := r.behind(func(q *http.Request) int {
				if !isWrite(q) {
					return 0
				}
				if n := attempts.Add(1); n <= c.writes {
					r.applyLines(t, fmt.Sprintf(`{"op":"update","user":{"id":"ada","attributes":{"seen":%d}}}`, n))
				} else if c.last != "" {
					r.applyLines(t, c.last)
				}
				return 0
			})
			expectRun(t, c.code, "", append(undo, "--fields=attributes.v", "--gateway", gateway)...)

			if c.want == "" {
				r.run(t, exitNotFound, "", "user", "get", "ada")
			} else {
				r.expectAttributes(t, "ada", fmt.Sprintf(`{"v":%s,"seen":%d}`, c.want, min(attempts.Load(), c.writes)))
			}
		})
	}
}

func TestUndoOfFieldsKeepsABlock(t *testing.T) {
	t.Parallel()
	r, undo := backedUp(t, map[string]string{"ada": `{"a":1}`})
	r.applyLines(t, `{"op":"update","user":{"id":"ada","group":8,"attributes":{"a":2,"login_blocked":true}}}`)

	r.run(t, command.Failed, "only --private restores", append(undo, "--fields=attributes.login_blocked")...)
	r.run(t, 0, "1 changed", append(undo, "--fields=attributes")...)
	r.expectAttributes(t, "ada", `{"a":1,"login_blocked":true}`)
	r.run(t, 0, "1 changed", append(undo, "--fields=attributes.login_blocked", "--private")...)
	expectMention(t, r.wholeUsers(t)["ada"], ` 8 {"a":1} `)
}

func TestUndoNamesAPathThatNobodyHas(t *testing.T) {
	t.Parallel()
	r, undo := backedUp(t, map[string]string{"ada": `{"roles":[],"s":{"then":1}}`})
	r.setAttributes(t, map[string]string{"ada": `{"roles":[],"now":1}`})

	const fields = "--fields=name,attributes.role,attributes.roles,attributes.now,attributes.s.then,attributes.s.x"
	said := r.run(t, 0, "no selected user has attributes.role,", append(undo, fields)...)
	expectMention(t, said, "no selected user has attributes.s.x,")
	if strings.Count(said, "no selected user has") != 2 {
		t.Errorf("want two notes:\n%s", said)
	}
}

func TestInvalidFieldsOfAnUndo(t *testing.T) {
	t.Parallel()
	r, undo := backedUp(t, nil)
	expectUsageError(t, "need --overwrite", "restore", t.TempDir(), "--gateway", r.URL, "--fields=name")
	expectUsageError(t, "deletes no user", append(undo, "--gateway", r.URL, "--fields=name", "--prune")...)
	for list, says := range map[string]string{"": "at character 1",
		"name,plan": "at character 6: expected name, email, group, attributes or a path",
		"id":        "only name", "name,created": "only name"} {
		r.run(t, command.Failed, says, append(undo, "--fields="+list)...)
	}
}
