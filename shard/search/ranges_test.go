package search

import (
	"slices"
	"strings"
	"testing"

	"tandem/shard"
)

const org = `"org"`

var (
	long    = strings.Repeat("L", maxRankedBytes-1)
	scalars = []string{`false`, `true`, `-1.5`, `-1`, `0`, `12`, `1.2e1`, `12.5`, `""`, `"12"`, `"a"`, `"a\u0000"`, `"a b"`,
		`"a+b"`, `"ab"`, `"b"`, `"` + long + `"`, `"` + long + `a"`, `"` + long + `ab"`, `"` + long + `ac"`}
	containers = []string{`null`, `[]`, `{}`, `["a",12,"a",null,["b"]]`, `[true,"a+b"]`, `{"a":1,"12":[2]}`, `[{"b":1},"ab"]`,
		`[` + strings.Repeat(`"x",`, MaxIndexValues) + `"a"]`, crowded()}
)

func crowded() string {
	text := `["a"`
	for i := range MaxIndexValues {
		text += `,"` + strings.Repeat("x", i+1) + `"`
	}
	return text + `]`
}

// everyTerm returns each operator with each value that a filter or a parameter can give it.
func everyTerm() (terms []Term) {
	for _, value := range scalars {
		for _, o := range Operators {
			needsText := o.Family == Function || o.Op == HasText || o.Op == HasLooseText
			if o.Family != Words && (value[0] == '"' || !needsText) {
				terms = append(terms, Term{Field: org, Op: o.Op, Value: value})
			}
		}
		terms = append(terms, Term{Field: Path(org, strings.Trim(value, `"`)), Op: Present})
	}
	return append(terms, Term{Field: org, Op: Equal | Caseless, Value: `"A"`}, Term{Field: "group", Op: Equal, Value: "0"})
}

func TestRangesHaveEveryMatch(t *testing.T) {
	jump := func(t Term, then, otherwise uint64) Term {
		t.Then, t.Else = then, otherwise
		return t
	}

	var programs [][]Term
	terms := everyTerm()
	for i, a := range terms {
		programs = append(programs, []Term{jump(a, 1, 0)}, []Term{jump(a, 0, 1)})
		for k := i % 23; k < len(terms); k += 23 {
			b := jump(terms[k], 1, 0)
			programs = append(programs, []Term{jump(a, 1, 0), b}, []Term{jump(a, 2, 1), b}, []Term{jump(a, 0, 1), b})
		}
	}

	proofs := 0
	for _, program := range programs {
		m := NewMatcher(&Query{Terms: program})
		ranges := Ranges(m, org)

		for _, value := range slices.Concat(scalars, containers) {
			matches := Matches(m, &shard.Record{Attributes: `{"org":` + value + `}`})
			proposed := false
			for _, listed := range IndexValues(nil, "attributes.org", FieldValue{JSON: value}, false) {
				v := listed.Text
				record := v + "\xff\x02id"
				proposed = proposed || slices.ContainsFunc(ranges, func(r Range) bool { return r.From <= record && record < r.To })
				if !Proves(m, org, v) {
					continue
				}
				if proofs++; !matches {
					t.Fatalf("%v does not select %.40s, but its index value %.40q proves so", program, value, v)
				}
			}
			if matches && !proposed {
				t.Fatalf("%v selects %.40s, but its ranges %.60q lack it", program, value, ranges)
			}
		}
	}
	if proofs == 0 {
		t.Error("no index value proved a match")
	}
}

func TestRangesLeaveOutOtherValues(t *testing.T) {
	for _, c := range []struct {
		terms []Term
		want  []string
	}{
		{[]Term{{org, Equal, `12.0`, 1, 0}}, []string{`12`, `1.2e1`}},
		{[]Term{{org, Greater, `-1`, 1, 0}, {org, Less, `12.5`, 1, 0}}, []string{`0`, `12`, `1.2e1`}},
		{[]Term{{org, StartsWith, `"a"`, 1, 0}}, []string{`"a"`, `"a\u0000"`, `"a b"`, `"a+b"`, `"ab"`}},
		{[]Term{{org, HasLooseText, `"a+b"`, 1, 0}}, []string{`"a b"`, `"a+b"`, `[true,"a+b"]`, crowded()}},
	} {
		ranges := Ranges(NewMatcher(&Query{Terms: c.terms}), org)
		got := slices.DeleteFunc(slices.Concat(scalars, containers), func(value string) bool {
			return !slices.ContainsFunc(IndexValues(nil, "attributes.org", FieldValue{JSON: value}, false), func(v IndexValue) bool {
				return len(intersect(ranges, Only(v.Text))) > 0
			})
		})
		if !slices.Equal(got, c.want) {
			t.Errorf("%v: got %.20q, want %.20q", c.terms, got, c.want)
		}
	}
}

func TestChooseIndexPrefersTheNarrowest(t *testing.T) {
	equal, after := Term{org, Equal, `"a"`, 1, 0}, Term{"created", Greater, "5", 1, 0}
	for name, c := range map[string]struct {
		query Query
		want  string
	}{
		"a value before an order":      {Query{Terms: []Term{after, equal}, Order: "created"}, org},
		"a range before a bare order":  {Query{Terms: []Term{after}, Order: org}, "created"},
		"a range in the order":         {Query{Terms: []Term{{org, Less, `"a"`, 1, 0}, after}, Order: "created"}, "created"},
		"a bare order":                 {Query{Order: "created"}, "created"},
		"no condition":                 {Query{}, ""},
		"a negation":                   {Query{Terms: []Term{{org, Equal, `"a"`, 0, 1}}}, ""},
		"an alternative in two fields": {Query{Terms: []Term{{org, Equal, `"a"`, 2, 1}, after}}, ""},
		"ignored case":                 {Query{Terms: []Term{{org, Equal | Caseless, `"a"`, 1, 0}}}, ""},
		"a nested value":               {Query{Terms: []Term{{Path(org, "city"), Equal, `"a"`, 1, 0}}}, ""},
		"too many spellings":           {Query{Terms: []Term{{org, HasLooseText, `"a+b+c d+e"`, 1, 0}}}, ""},
	} {
		if got := ChooseIndex(&c.query, []string{org, "created"}); got != c.want {
			t.Errorf("%s: got the index %q, want %q", name, got, c.want)
		}
	}
}
