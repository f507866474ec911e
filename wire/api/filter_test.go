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
		`"left":null,"blank":"","none":[],"roles":["a",7,["b"]],"ids":[{"by":"x"},{"by":"y"}],"a.b c":1.50,` +
		`"pairs":[{"by":"x","id":1},{"by":"y","id":2}],"day":"2027-02-01 05:30:00+01"}`}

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
		`attributes.roles>6 attributes.roles<b`, `size(attributes.roles)=3`, `size(attributes.address)=2`, `size(name)=17`,
		`-size( attributes.none )>0`, `type(attributes.left)="null"`, `type(attributes.big)=integer type(attributes.big)=number`,
		`type(attributes.ids.by)=(string OR array)`, `attributes.pairs.by=x attributes.pairs.id=1`,
		`attributes.pairs.by=x attributes.pairs.by=y`, `attributes.pairs.by=y AND NOT attributes.pairs.id=1`,
		`(attributes.pairs.by=x attributes.pairs.id=1) (attributes.pairs.by=y attributes.pairs.id=2)`,
		`attributes.day=2027-01-31T23:30:00-05:00`, `attributes.day>"2027-02"`, `attributes.day<"2027-02-01 04:31"`},
	false: {`id=7`, `name="Zoë*"`, `created>=1970-01-02T00:00:00.0001Z`, `updated<2030-01-01`, `"müller zoë"`, `zoe "AND" x`,
		`attributes.plan=free`, `attributes.city:*`, `attributes.big=9007199254740992`, `attributes.zip=12`, `attributes.zip>1`,
		`attributes.left!=1`, `attributes.nothing!=1`, `attributes.left:* OR attributes.blank:* OR attributes.none:*`,
		`attributes.roles!=a`, `attributes.roles:b`, `attributes.ids.by!=y`, `id=1 AND (id=2 OR zoe)`,
		`size(attributes.nothing)=0`, `size(attributes.big)>=0`, `type(attributes.roles)=string`, `type(attributes."a.b c")=integer`,
		`(attributes.pairs.by=x attributes.pairs.id:*) attributes.pairs.id=2`,
		`(attributes.pairs.by=x attributes.pairs.id=1) (attributes.pairs.id=2 OR attributes.pairs.by=z)`,
		`attributes.pairs.by=x attributes.pairs.id=2`, `attributes.pairs.by=x AND NOT attributes.pairs.id=1`, `attributes.day<"now"`,
		`attributes.pairs.by!=x attributes.pairs.id!=1`, `attributes.zip<2027-01-01`, `attributes.day>2027-01-31T23:30:01-05:00`,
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
	`starts_with(group, ^1)`, `ends_with(email, ^"")`, `^ends_with(email)`, `ends_with(email, "a" ^"b")`,
	`a AND ^b OR c`, `^a OR b c`, `x OR (a AND ^b OR c)`, `^size(name)`, `^type(attributes.a)>x`, `size(^group)=1`, `type(^name)=string`,
	`size(name)=^"1"`, `size(name)>^-1`, `type(attributes.a)=^int`, `name=^size(email)`, `len(attributes.a)^>0`,
	`^(attributes.a.p=1 OR attributes.b.p=1 OR attributes.c.p=1) (attributes.a.q=1 OR attributes.b.q=1 OR attributes.c.q=1)`}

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

func TestSimpleParametersHoldForOneElement(t *testing.T) {
	for query, want := range map[string]bool{"attributes.pairs.by=x&attributes.pairs.id=1": true,
		"attributes.pairs.by=x&attributes.pairs.id=2": false, "attributes.pairs.by=x&filter=attributes.pairs.id=2": false} {
		values, _ := url.ParseQuery(query)
		if q, bad := ParseListQuery(values); bad != nil || search.Matches(search.NewMatcher(&q.Search), &zoe) != want {
			t.Errorf("%s: got %v, want %t", query, bad, want)
		}
	}
}

func TestAFailureNamesItsCondition(t *testing.T) {
	for filter, want := range map[string]string{
		`name:* AND attributes.big<5 AND id=1`:                    `attributes.big<… does not hold`,
		`attributes.zip=12`:                                       `attributes.zip=… does not hold, because it compares a number with a text`,
		`attributes.day<"now"`:                                    `attributes.day<… does not hold, because it compares a text with a time`,
		`attributes.day<"2026"`:                                   `attributes.day<… does not hold`,
		`attributes.address:zip`:                                  `attributes.address:… does not hold`,
		`attributes.nothing>1`:                                    `attributes.nothing>… does not hold, because the user has no such attribute`,
		`(id=1 OR id=007) AND (group=1 OR NOT attributes.plan:*)`: `group=… does not hold; NOT attributes.plan:* does not hold`,
		`attributes.roles:"secret"`:                               `attributes.roles:… does not hold`,
		`NOT attributes.address:city`:                             `NOT attributes.address:… does not hold`,
		`size(attributes."a.b c")>1`:                              `size(attributes."a.b c")>… does not hold`,
		`attributes.pairs.by=x attributes.pairs.id=2`:             `no element of attributes.pairs satisfies all its conditions`,
		`attributes.address.city=Oslo attributes.address.plan=x`:  `attributes.address.plan=… does not hold`,
	} {
		terms, bad := ParseCondition(&LastCondition{}, filter, false)
		m := search.NewMatcher(&search.Query{Terms: terms})
		if bad != nil || search.Matches(m, &zoe) || search.Explain(m) != want {
			t.Errorf("%s: got %v and %q, want %q", filter, bad, search.Explain(m), want)
		}
	}
}
