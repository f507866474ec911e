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
	containers = []string{`null`, `[]`, `{}`, `["a",12,"a",null,["b"]]`, `[true,"a+b"]`, `[-1.5,"` + long + `ab"]`,
		`{"a":1,"12":[2]}`, `[{"b":1},"ab"]`,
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
			if o.Family != Words && o.Family != Choice && (value[0] == '"' || !needsText) {
				terms = append(terms, Term{Field: org, Op: o.Op, Value: value})
			}
		}
		terms = append(terms, Term{Field: Path(org, strings.Trim(value, `"`)), Op: Present})
	}
	return append(terms, Term{Field: org, Op: Equal | Caseless, Value: `"A"`}, Term{Field: "group", Op: Equal, Value: "0"})
}

// rangesOf returns where the index on org has the users whom some terms select.
func rangesOf(terms []Term) []Range {
	return PlansFor(NewMatcher(&Query{Terms: terms, Order: org}), []string{org}).Order.Ranges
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
		ranges := rangesOf(program)

		for _, value := range slices.Concat(scalars, containers) {
			matches := Matches(m, &shard.Record{Attributes: `{"org":` + value + `}`})
			proposed := value == "null" && NeedsAbsent(ranges)
			for _, listed := range IndexValues(nil, "attributes.org", FieldValue{JSON: value}, true) {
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
		{all(test(org, Equal, `12.0`)), []string{`12`, `1.2e1`, `["a",12,"a",null,["b"]]`, crowded()}},
		{all(test(org, Greater, `-1`), test(org, Less, `12.5`)), []string{`0`, `12`, `1.2e1`,
			`["a",12,"a",null,["b"]]`, crowded()}},
		{all(test(org, StartsWith, `"ab"`)), []string{`"ab"`, `[{"b":1},"ab"]`, crowded()}},
		{all(test(org, HasLooseText, `"a+b"`)), []string{`"a b"`, `"a+b"`, `[true,"a+b"]`, crowded()}},
	} {
		ranges := rangesOf(c.terms)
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
