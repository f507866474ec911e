package api

import (
	"net/url"
	"strconv"
	"strings"
	"testing"

	"tandem/shard"
	"tandem/wire"
)

func parseStrictly(name, text string) (ListQuery, []FieldError) {
	return ParseListQuery(url.Values{name: {text}, "strict": {"true"}})
}

// In each filter, ^ marks the doubtful part.
func TestASlipWarnsOrIsRefused(t *testing.T) {
	for _, marked := range []string{`attributes.seen<^now-90d`, `attributes.seen<^"now-90d"`, `attributes.seen<^31.1.2025`,
		`attributes.seen<^created`, `attributes.a!=^attributes.b`, `attributes.a!=^$PLAN`, `attributes.a!=^True`, `email!=^NULL`,
		`attributes.a=(1 OR ^None)`, `group=7 OR ^8`, `name="a" OR ^"b"`, `ends_with(email, "a") OR ^"b"`, `created=^2025-01-31`,
		`updated<=^"2025-01-31"`, `email!=^"*@acme.example"`, `email!=^'%@acme.example'`, `NOT ^"*@acme.example"`,
		`^attributes.roles.0="admin"`, `ada ^or grace`, `plan ^is pro`, `attributes.city=New ^York`, `created<2025-01-31 -^90d`,
		`^- group=7`, `^name~ada`, `NOT ^verified`, `group!=1 OR ^group!=2`, `NOT id=a OR NOT ^id=b`, `group=1 OR -^1`,
		`attributes.seen<^"90 days ago"`, `attributes.seen<^"31/01/2025"`, `attributes.seen>^"$CUTOFF"`, `email!=^"a%"`,
		`attributes.zip!=^"10%"`, `NOT attributes.may:^"users:*"`} {
		before, after, _ := strings.Cut(marked, "^")
		lax, bad := ParseListQuery(url.Values{"filter": {before + after}})
		if bad != nil || lax.Warning.Detail == "" || lax.Position != 0 {
			t.Errorf("%s: got %v, want only a warning", marked, bad)
		}
		if q, bad := parseStrictly("filter", before+after); len(bad) != 1 || bad[0] != lax.Warning || q.Position != len(before)+1 {
			t.Errorf("%s, strictly: got %v", marked, bad)
		}
	}

	if _, bad := parseStrictly("filter", " "); bad == nil {
		t.Error("a blank filter is strict")
	}
	for order, want := range map[string]int{"attributes.a:desc": 1, "attributes.a.0 desc": 1, `attributes."a:desc"`: 0,
		"attributes.desc desc": 0} {
		if _, bad := parseStrictly("order_by", order); len(bad) != want {
			t.Errorf("%s: got %v, want %d errors", order, bad, want)
		}
	}
}

func TestAnOrdinaryFilterIsStrict(t *testing.T) {
	for _, filter := range []string{`attributes.plan!=free`, `attributes.provider=email`, `attributes.a!=true ada`, `name>Z`,
		`attributes.seen<2025-01-31`, `attributes.born=2025-01-31`, `attributes.n>=-1.5`, `attributes.a<"b"`, `name="Null"`,
		`created>=2025-01-31 created<2025-02-01`, `group=(7 OR 8) ada`, `group=7 ada`, `group=7 OR (8)`, `ada OR grace`, `or`,
		`-ada`, `NOT "ada"`, `NOT attributes.a:*`, `attributes.a."0"=1`, `attributes.2025=1`, `name="\u002a"`, `name=""`,
		`NOT (group=1 OR group=2)`, `group!=1 group!=2`, `attributes.a=true(id=a)`, `attributes.off="10%"`,
		`attributes.may:"users:*"`} {
		if _, bad := parseStrictly("filter", filter); bad != nil {
			t.Errorf("%s: got %v", filter, bad)
		}
	}
}

func TestABoundValueNeverWarns(t *testing.T) {
	check := func(filter string, value any) {
		bound, err := BindFilter(filter, []any{value})
		if _, bad := parseStrictly("filter", bound); err != nil || bad != nil {
			t.Errorf("%s: got %v and %v", bound, err, bad)
		}
	}

	check("created=?", "2025-01-31")
	for _, value := range []any{"*@x", "%x", "x%", `x%"`, "90d", "$a", "now-90d", "'now", "True", "attributes.b", "or", "-", "a~b", 1e21} {
		for _, filter := range []string{"email!=?", "attributes.a<?", "ends_with(name,?)", "a NOT ?"} {
			check(filter, value)
		}
	}
}

func TestAPageShowsAnExclusionThatMisses(t *testing.T) {
	for filter, want := range map[string]int{`attributes.roles!=a`: 1, `NOT attributes.roles=(x OR 7 OR y)`: 1,
		`attributes.zip!=12`: 1, `attributes.plan!=free attributes.paid!="false"`: 1, `attributes.roles!=x`: 0,
		`attributes.plan!=pro OR id:*`: 0, `NOT attributes.roles:x`: 0, `NOT attributes.paid:"false"`: 1} {
		q, _ := parseStrictly("filter", filter)
		if bad := CheckPage(&q, []wire.Record{{}, wire.Record(zoe)}); len(bad) != want {
			t.Errorf("%s: got %v, want %d errors", filter, bad, want)
		}
	}
}

func TestAFilterThatMissesAUniqueArrayWarns(t *testing.T) {
	constraints := []shard.Constraint{{Field: "attributes.logins" + shard.Each}, {Field: "attributes.login"}}
	for _, c := range []struct {
		filter string
		found  uint64
		warns  bool
	}{
		{`L="g:1"`, 0, true}, {`L="g:1"`, 1, false}, {`starts_with(L,"g:")`, 1, true}, {`NOT ends_with(L,"1")`, 1, true},
		{`group=1 L>="g"`, 0, true}, {`L:"g:*"`, 0, true}, {`L:"g:\u002a"`, 0, false}, {`L:"g:1"`, 0, false},
		{`L:*`, 0, false}, {`L!="g:1"`, 1, false}, {`attributes.login="g:1"`, 0, false},
	} {
		filter := strings.ReplaceAll(c.filter, "L", "attributes.logins")
		for _, strict := range []bool{false, true} {
			q, _ := ParseListQuery(url.Values{"filter": {filter}, "strict": {strconv.FormatBool(strict)}})
			if CheckArrays(&q, constraints, nil, c.found) != nil {
				t.Errorf("%s: the constraints make a probe needless", filter)
			}
			if warns := strings.Contains(q.Warning.Detail, "holds an array"); warns != c.warns {
				t.Errorf("%s with %d users: got the warning %q", filter, c.found, q.Warning.Detail)
			}
			if bad := CheckPage(&q, nil); (bad != nil) != (strict && c.warns) {
				t.Errorf("%s with %d users and strict=%t: got %v", filter, c.found, strict, bad)
			}
		}
	}
}
