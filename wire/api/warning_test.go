package api

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
)

func parseStrictly(name, text string) (ListQuery, []FieldError) {
	return ParseListQuery(url.Values{name: {text}})
}

// In each filter, ^ marks the doubtful part.
func TestASlipWarnsOrIsRefused(t *testing.T) {
	for _, marked := range []string{`attributes.seen<^now-90d`, `NOT attributes.seen<^"now-90d"`, `attributes.seen<^31.1.2025`,
		`attributes.seen<^created`, `attributes.a!=^attributes.b`, `attributes.a!=^$PLAN`, `attributes.a!=^True`, `email!=^NULL`,
		`attributes.a=(1 OR ^None)`, `group=7 OR ^8`, `name="a" OR ^"b"`, `ends_with(email, "a") OR ^"b"`, `created=^2025-01-31`,
		`updated<=^"2025-01-31"`, `email!=^"*@acme.example"`, `email!=^'%@acme.example'`, `NOT ^"*@acme.example"`,
		`^attributes.roles.0="admin"`, `ada ^or grace`, `plan ^is pro`, `attributes.city=New ^York`, `created<2025-01-31 -^90d`,
		`^- group=7`, `^name~ada`, `NOT ^verified`, `group!=1 OR ^group!=2`, `NOT id=a OR NOT ^id=b`, `group=1 OR -^1`,
		`attributes.seen<^"2025-31-01"`, `attributes.seen<^"Sun Jan 10 2027"`, `attributes.seen<^"31/01/2025"`, `attributes.seen>^"2025-01-31T09:00:00 01:00"`, `email!=^"a%"`,
		`attributes.zip!=^"10%"`, `NOT attributes.may:^"users:*"`, `NOT starts_with(name, ^"a*")`,
		`attributes.confirmed!=^email`, `name=^Email`, `NOT ^attributes.members.length>0`, `^attributes.a.count!=0`, `starts_with(email, ^name)`, `name="a*" AND (group=7 OR ^8)`} {
		before, after, _ := strings.Cut(marked, "^")
		lax, bad := ParseListQuery(url.Values{"filter": {before + after}, "strict": {"false"}})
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

func TestQuotedTextIsAValueWithAdvice(t *testing.T) {
	for _, filter := range []string{`email="a*b@example.org"`, `email="%x"`, `attributes.nick>"today"`, `attributes.a:"*"`,
		`attributes.nick>"$ara"`, `NOT email!="*"`} {
		q, bad := parseStrictly("filter", filter)
		if _, badCondition := ParseCondition(&LastCondition{}, filter, false); bad != nil || badCondition != nil || q.Warning.Detail == "" {
			t.Errorf("%s: got %v, %v and the warning %q, want only a warning", filter, bad, badCondition, q.Warning.Detail)
		}
	}
}

func TestAnOrdinaryFilterIsStrict(t *testing.T) {
	for _, filter := range []string{`attributes.plan!=free`, `attributes.provider="email"`, `attributes.box.length>1`, `NOT attributes.box."length">1`, `attributes.a!=true ada`, `name>Z`,
		`attributes.seen<2025-01-31`, `attributes.born=2025-01-31`, `attributes.n>=-1.5`, `attributes.a<"b"`, `name="Null"`,
		`created>=2025-01-31 created<2025-02-01`, `group=(7 OR 8) ada`, `group=7 ada`, `group=7 OR (8)`, `ada OR grace`, `or`,
		`-ada`, `NOT "ada"`, `NOT attributes.a:*`, `attributes.a."0"=1`, `attributes.2025=1`, `name="\u002a"`, `name=""`,
		`NOT (group=1 OR group=2)`, `group!=1 group!=2`, `attributes.a=true(id=a)`, `attributes.off="10%"`,
		`attributes.may:"users:*"`, `NOT (attributes.roles=a AND attributes.roles=b)`, `created<=2025-01-31T00:00:00Z`,
		`attributes.price>"\u00245"`, `id:* AND (name=a OR group=2) AND name=b`} {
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

func TestASearchBoxMayPassAnyJSONString(t *testing.T) {
	for _, text := range []string{"ada*", "*", "50%", "%a%", "Tom & Jerry", "a or b", "- ~", "now", "$5", "True", "2025-01-31"} {
		for _, filter := range []string{"%q", "group=7 %q", "starts_with(name, %q)", "ends_with(attributes.tags, %q) OR %[1]q"} {
			if _, bad := parseStrictly("filter", fmt.Sprintf(filter, text)); bad != nil {
				t.Errorf("%s with %q: got %v", filter, text, bad)
			}
		}
	}
}
