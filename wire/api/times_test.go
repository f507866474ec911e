package api

import (
	"encoding/json/v2"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire"
)

// instants returns ascending times, of which many have a fraction that begins with that of an earlier one.
func instants() (times []time.Time) {
	for _, ns := range []int{-1, 0, 1, 5e8, 5e8 + 1e3, 55e7, 555e6, 1e9} {
		times = append(times, time.Date(2026, 1, 31, 0, 0, 0, ns, time.FixedZone("", 3600)))
	}
	return times
}

func TestABoundTimeComparesAsATime(t *testing.T) {
	check := func(filter string, bound time.Time, attributes string, want bool) {
		t.Helper()
		text, err := BindFilter(filter, []any{&bound})
		if err != nil {
			t.Fatal(err)
		}
		if _, bad := parseStrictly("filter", text); bad != nil {
			t.Fatalf("%s: %v", text, bad)
		}
		if got, _ := selects(text, shard.Record{ID: "a", Attributes: attributes}); got != want {
			t.Errorf("%s with %s: got %t, want %t", text, attributes, got, want)
		}
	}

	for op, orders := range map[string]string{"=": "=", ":": "=", "!=": "<>", "<": "<", "<=": "<=", ">": ">", ">=": ">="} {
		for _, stored := range instants() {
			current, _ := json.Marshal(map[string]any{"at": stored}, SortableTimes())
			for _, bound := range instants() {
				forms := []string{string(current)}
				if !stored.Before(bound) { // a shorter form of an earlier time in the same second can sort too late
					forms = append(forms, `{"at":"`+stored.UTC().Format(time.RFC3339Nano)+`"}`)
				}
				if stored.Nanosecond()%1e6 == 0 && bound.Nanosecond()%1e6 == 0 {
					forms = append(forms, `{"at":"`+wire.FormatTime(stored.UnixMilli())+`"}`)
				}

				want := strings.ContainsRune(orders, rune("<=>"[stored.Compare(bound)+1]))
				for _, attributes := range forms {
					check("attributes.at "+op+" ?", bound, attributes, want)
					check("id=b OR -attributes.at"+op+"( ? ) id=a", bound, attributes, !want)
					check("NOT attributes.at"+op+"?", bound, attributes, !want)
				}
			}
		}
		check("attributes.at"+op+"?", instants()[1], `{}`, false)
	}
}

func TestBindingRespellsOnlyTimesInAttributes(t *testing.T) {
	at := time.Date(2026, 1, 31, 0, 0, 0, 123e6, time.UTC)
	short := strings.NewReplacer("2026-01-31T00:00:00", "", `"`, "")
	for filter, want := range map[string]string{
		`created>? name=? attributes.a=?`:              `created>.123Z name=.123Z attributes.a=.123Z`,
		`attributes."(" = (? OR 7 OR ? OR ?)`:          `attributes.(=(.123000000Z OR .123Z OR 7 OR .123000000Z OR .123Z OR .123Z)`,
		`attributes.a>=? (attributes.b<?) name=?`:      `attributes.a>=.123000000Z (attributes.b<.123000000Z) name=.123Z`,
		`attributes.a>(? OR ?) OR attributes.a<=?`:     `attributes.a>(.123Z OR .123Z) OR attributes.a<=.123Z`,
		`ends_with(attributes.a, ?) ? attributes.a!=?`: `ends_with(attributes.a, .123Z) .123Z attributes.a!=.123Z`,
	} {
		got, err := BindFilter(filter, []any{at, at, at.Format(time.RFC3339Nano)})
		if err != nil || short.Replace(got) != want {
			t.Errorf("%s: got %s and the error %v, want %s", filter, short.Replace(got), err, want)
		}
	}
}

func TestAnIndexServesABoundTime(t *testing.T) {
	for _, op := range []string{"=", ":", "<", "<=", ">", ">="} {
		filter, _ := BindFilter("attributes.at"+op+"?", []any{instants()[1]})
		q, _ := ParseListQuery(url.Values{"filter": {filter}})
		if search.IndexesFor(&q.Search, []string{search.Path("", "at")}) == nil {
			t.Errorf("%s needs a scan", filter)
		}
	}
}

func TestATimeAsAKeyKeepsItsSpelling(t *testing.T) {
	at := instants()[1]
	got, err := json.Marshal(map[time.Time][]time.Time{at: {at}}, SortableTimes())
	if want := fmt.Sprintf(`{"%sZ":["%[1]s.000000000Z"]}`, "2026-01-30T23:00:00"); err != nil || string(got) != want {
		t.Errorf("got %s and the error %v, want %s", got, err, want)
	}
}
