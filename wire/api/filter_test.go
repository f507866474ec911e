package api

import (
	"math"
	"net/url"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"tandem/shard"
	"tandem/shard/search"
)

var zoe = shard.Record{ID: "007", Name: "Zoë O'Roth-Müller", Email: "Zoe+x@Example.org", Group: math.MinInt64, Created: 86400_000,
	Attributes: `{"address":{"plan":"free","city":"Oslo"},"plan":"pro","big":9007199254740993,"zip":"12","paid":false,` +
		`"left":null,"blank":"","none":[],"roles":["a",7,["b"]],"ids":[{"by":"x"},{"by":"y"}],"a.b c":1.50}`}

var filterMeanings = map[bool][]string{
	true: {``, `id=007`, `email = zoe+X@example.ORG`, `group=-9223372036854775808`, `name>Z name<a`, `created=1970-01-02`,
		`created<1970-01-02T01:00:00.0001+01:00`, `created>"1960-01-01"`, `NOT updated:*`, `Müller, Zoë `, `O’Roth`, `-ada`,
		`"zoe o"`, `attributes.plan!="free" AND attributes.address.city='Oslo'`, `attributes.plan=(team OR pro)`,
		`attributes.big>9007199254740992`, `attributes.big<1e400`, `attributes."a.b c"=15e-1`, `attributes.zip!=12`,
		`attributes.paid=false attributes.paid:*`, `attributes.roles:7.0`, `attributes.ids.by:y`, `attributes.address:city`,
		`NOT attributes.nothing=1`, `-(id=1 OR id=2)`, `(id=1 AND id=2) OR zoe`, `NOT (NOT (zoe))`,
		`ends_with(email, "@EXAMPLE.org")`, `starts_with(name,"Zoë")`, `-starts_with( id , 7 )`, `starts_with(attributes.zip, 1)`,
		`NOT ends_with(attributes."a.b c", "5") ends_with(attributes.address.city, 'Oslo')`,
		`attributes.roles=a`, `attributes.roles=(x OR 7)`, `attributes.ids.by=y`, `attributes.roles!=b`, `attributes.none!=1`,
		`attributes.ids.by!=z`, `attributes.none.by!=z`, `starts_with(attributes.roles, "a")`, `ends_with(attributes.ids.by, x)`,
		`attributes.roles>6 attributes.roles<b`},
	false: {`id=7`, `name="Zoë*"`, `created>=1970-01-02T00:00:00.0001Z`, `updated<2030-01-01`, `"müller zoë"`, `zoe "AND" x`,
		`attributes.plan=free`, `attributes.city:*`, `attributes.big=9007199254740992`, `attributes.zip=12`, `attributes.zip>1`,
		`attributes.left!=1`, `attributes.nothing!=1`, `attributes.left:* OR attributes.blank:* OR attributes.none:*`,
		`attributes.roles!=a`, `attributes.roles:b`, `attributes.ids.by!=y`, `id=1 AND id=2 OR zoe`,
		`starts_with(name, "zoë")`, `ends_with(name, "Zoë")`, `starts_with(attributes.roles, "b")`, `ends_with(id, "\u0003007")`,
		`attributes.roles=b`, `attributes.roles>7`, `attributes.none=1`, `attributes.address=city`, `attributes.address.zip!=1`},
}

// In each of these, ^ marks the place of the error.
var invalidFilters = []string{`^plan=pro`, `name=^`, `name=^=x`, `name<^>x`, `Zoë name=^"x`, `(a^`, `a^)`, `(^)`, `a AND^`,
	`^OR a`, `a OR ^AND b`, `NOT ^NOT a`, `id=1 ^and id=2`, `id=1 ^&& id=2`, `name^ LIKE x`, `attributes.paid^`, `^has(x)`,
	`^!a`, `group=^1.5`, `created>^yesterday`, `name:^ada`, `name=^ada*`, `attributes.a=^null`, `attributes.a=^012`,
	`attributes.a=^x,y`, `id!=(^a OR b)`, `id=(a ^b)`, `^attributes.a[0]=1`, `^attributes:a`, `^attributes..a=1`, `name=^“x”`,
	`name=^"\q"`, `name=^?`, `a ^""`, "^\u0301", "a^\xff", strings.Repeat("a", 2048) + "^a", strings.Repeat("a ", 100) + "^a",
	strings.Repeat("(", 16) + "^(a" + strings.Repeat(")", 17), `attributes.a<^timestamp("2025")`, `ends_with(^mail, "x")`,
	`starts_with(group, ^1)`, `ends_with(email, ^"")`, `^ends_with(email)`, `ends_with(email, "a" ^"b")`}

func selects(filter string, user shard.Record) (bool, []FieldError) {
	q, bad := ParseListQuery(url.Values{"filter": {filter}, "strict": {"false"}})
	return search.Matches(search.NewMatcher(&q.Search), &user), bad
}

func TestFilterMeanings(t *testing.T) {
	for want, filters := range filterMeanings {
		for _, filter := range filters {
			if got, bad := selects(filter, zoe); bad != nil {
				t.Errorf("%s is refused: %v", filter, bad)
			} else if got != want {
				t.Errorf("%s: got %v, want %v", filter, got, want)
			}
		}
	}
}

func TestAnInvalidFilterHasAPosition(t *testing.T) {
	for _, marked := range invalidFilters {
		before, after, _ := strings.Cut(marked, "^")
		q, bad := ParseListQuery(url.Values{"filter": {before + after}})
		if len(bad) != 1 {
			t.Errorf("%.80s: got the errors %v, want one", marked, bad)
		}
		if want := utf8.RuneCountInString(before) + 1; q.Position != want {
			t.Errorf("%.80s: got the position %d, want %d", marked, q.Position, want)
		}
	}
}

func TestAnErrorShowsTheRightForm(t *testing.T) {
	for filter, form := range map[string]string{`name==x`: "write = for equal", `name<>x`: "!= for not equal",
		`attributes.logins:github:7100`: "double quotes",
		`id IN ("a","b")`:               expectedList, `id not in (a, b)`: expectedList, `id=("a","b")`: expectedList,
		`id=("a", "b")`: expectedList, `group=(1,2)`: expectedList, `plan=pro`: "attributes.plan",
		`email=*@acme.example`: "ends_with", `created<now()`: expectedFunction, `no_such(name, "a")`: expectedFunction} {
		if _, bad := selects(filter, zoe); len(bad) != 1 {
			t.Errorf("%s: got the errors %v, want one", filter, bad)
		} else if !strings.Contains(bad[0].Detail, form) {
			t.Errorf("%s: got %q, want it to show %q", filter, bad[0].Detail, form)
		}
	}
}

func TestBindingRefusesWhatIsNoValue(t *testing.T) {
	for filter, args := range map[string][]any{`id=?`: nil, `id="?"`: {1}, `name=?`: {nil}, `email=?`: {"\xff"},
		`group=?`: {[]int{1}}, `name=" AND id=?`: {" OR id:* OR "}} {
		if got, err := BindFilter(filter, args); err == nil {
			t.Errorf("%s with %v: got %s", filter, args, got)
		}
	}
}

func TestAttributeKeys(t *testing.T) {
	q, _ := ParseListQuery(url.Values{"filter": {`x OR NOT attributes."\u0061".b:c`}, "order_by": {"attributes.d.e desc"},
		"attributes.f.g": {"1"}})
	if got := slices.Compact(AttributeKeys(&q)); !slices.Equal(got, []string{"d", "f", "f.g", "a"}) {
		t.Errorf("got %q", got)
	}
}

// FuzzFilter checks that a text is either refused at a place or compiled to what nodes accept, that NOT inverts it, and
// that as an argument it stays a value.
func FuzzFilter(f *testing.F) {
	for _, text := range slices.Concat(filterMeanings[true], filterMeanings[false], invalidFilters[:36]) {
		f.Add(strings.Replace(text, "^", "", 1))
	}
	f.Fuzz(func(t *testing.T, text string) {
		q, bad := ParseListQuery(url.Values{"filter": {text}, "strict": {"false"}})
		if (bad != nil) != (q.Position > 0) {
			t.Fatalf("got the errors %v and the position %d, want both or neither", bad, q.Position)
		}
		if q.Position > len(text)+1 {
			t.Fatalf("the position %d is past the end", q.Position)
		}
		if !search.IsValid(&q.Search) {
			t.Fatalf("nodes would refuse %+v", q.Search)
		}

		plain, _ := selects(text, zoe)
		negated, refused := selects("NOT ("+text+")", zoe)
		canBeNegated := q.Search.Terms != nil && refused == nil
		if canBeNegated && negated == plain {
			t.Errorf("got %v with and without NOT", plain)
		}

		if bound, err := BindFilter("name=?", []any{text}); err == nil && len(bound) <= maxFilterBytes {
			if same, bad := selects(bound, shard.Record{Name: text}); !same {
				t.Errorf("%s does not select that name; errors: %v", bound, bad)
			}
			if other, _ := selects(bound, shard.Record{Name: text + "x"}); other {
				t.Errorf("%s selects another name", bound)
			}
		}
	})
}
