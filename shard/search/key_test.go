package search

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"tandem/shard"
)

func TestRanksFollowTheValues(t *testing.T) {
	ascending := [][]string{{"false"}, {"true"}, {"-1e400"}, {"-10", "-1e1"}, {"-1.5"}, {"-1", "-1.0"}, {"-0.01"},
		{"0", "-0", "0.00e9"}, {"1e-400"}, {"0.05", "5E-2"}, {"1"}, {"1.05"}, {"100", "0.1e+3"}, {"9007199254740992"},
		{"9007199254740993"}, {"1e99999999999999999999"}, {`""`}, {`"\u0000"`}, {`"1"`}, {`"Z"`}, {`"a"`}, {`"a b"`}, {`"é"`},
		{"null", "[1]", "{}"}}

	for _, descending := range []bool{false, true} {
		m := NewMatcher(&Query{Order: Path("", "k"), Descending: descending})
		rank := func(value, id string) string {
			Matches(m, &shard.Record{ID: id, Attributes: `{"k":` + value + "}"})
			return string(m.Rank)
		}
		for i, these := range ascending {
			for j, those := range ascending {
				want := cmp.Compare(i, j)
				if descending && max(i, j) < len(ascending)-1 {
					want = -want
				}
				for _, a := range these {
					for _, b := range those {
						if got := cmp.Compare(rank(a, "a"), rank(b, "b")); got != cmp.Or(want, -1) {
							t.Errorf("%s and %s, descending %v: got %d", a, b, descending, got)
						}
					}
				}
			}
		}
	}
}

// The keys and strings look like JSON's own syntax.
func TestPathsAgreeWithADecoder(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	texts := []string{"a", "a", "b", "ba", "", "{", "}", ":", ",", `"a":`, `x"a`, `\`, "["}
	text := func() string { return texts[r.IntN(len(texts))] }

	var generate func(kind, depth int) any
	generate = func(kind, depth int) any {
		if kind > 2 || depth == 4 {
			return []any{text(), text(), -1.5, true}[r.IntN(4)]
		}
		object, array := map[string]any{}, []any{}
		for range r.IntN(6) {
			array = append(array, generate(r.IntN(6), depth+1))
			object[text()] = array[len(array)-1]
		}
		return []any{object, object, array}[kind]
	}

	for range 20_000 {
		reached, members := []any{generate(0, 0)}, r.IntN(2) == 0
		attributes, _ := json.Marshal(reached[0])
		var path, want []string
		for range 1 + r.IntN(3) {
			key, next := text(), []any{}
			for _, v := range reached {
				object, _ := v.(map[string]any)
				if array, ok := object[key].([]any); ok && members {
					next = append(next, array...)
				} else if object[key] != nil {
					next = append(next, object[key])
				}
			}
			path, reached = append(path, Quote(key)+":"), next
		}
		for _, v := range reached {
			encoded, _ := json.Marshal(v)
			if len(path) == 1 && strings.HasPrefix(FromKey(string(attributes), path[0]), ":{") {
				encoded = encoded[:2]
			}
			want = append(want, string(encoded))
		}

		got, _ := AppendValues(nil, FromKey(string(attributes), path[0]), path[1:], map[bool]Reach{true: AllArrays}[members])
		if !slices.Equal(got, want) {
			t.Fatalf("%s in %s, members %v: got %s, want %s", path, attributes, members, got, want)
		}
	}
}

func TestMalformedTermsAreInvalid(t *testing.T) {
	for _, term := range []Term{{Op: Equal, Value: "1"}, {Field: "id", Value: "1"}, {Field: "id", Op: Less}, {Op: Contains},
		{Field: "id", Op: 99, Value: "1"}, {Field: `"a"`, Op: Element, Value: "1", Then: 1}, {Field: "id", Op: Present, Else: 2}, {Field: `"`, Op: Present},
		{Field: `"a\"`, Op: Present}, {Field: `"a"` + PathSeparator, Op: Present}} {
		if IsValid(&Query{Terms: []Term{term}}) {
			t.Errorf("%+v is valid", term)
		}
	}
}

func TestTheKeysOfNumbersAreStable(t *testing.T) {
	for number, want := range map[string]string{
		"0":     "0201",
		"12.5":  "02028000000000000002313235",
		"-12.5": "02007ffffffffffffffdcecdcaff",
	} {
		if got := hex.EncodeToString(appendKey(nil, number)); got != want {
			t.Errorf("%s: got %s, want %s", number, got, want)
		}
	}
}
