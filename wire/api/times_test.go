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
				for _, layout := range []string{time.RFC3339Nano, "2006-01-02 15:04:05.999999999-07", "2006-01-02t15:04:05.000000000 -0700"} {
					forms = append(forms, `{"at":"`+stored.Format(layout)+`"}`, `{"at":["`+stored.UTC().Format(layout)+`"]}`)
				}

				want := strings.ContainsRune(orders, rune("<=>"[stored.Compare(bound)+1]))
				for _, attributes := range forms {
					check("attributes.at "+op+" ?", bound, attributes, want)
					check("(id=b OR -attributes.at"+op+"( ? )) id=a", bound, attributes, !want)
					check("NOT attributes.at"+op+"?", bound, attributes, !want)
				}
			}
		}
		check("attributes.at"+op+"?", instants()[1], `{}`, false)
	}
}

func TestAKeyCanBeBound(t *testing.T) {
	for filter, want := range map[string]string{
		`attributes.orgs.? = ?`:             `attributes.orgs."a.\" OR" = 7`,
		`-attributes.?.".?".?:*`:            `-attributes."a.\" OR".".?"."7":*`,
		`starts_with(attributes.?,?) who.?`: `starts_with(attributes."a.\" OR",7) who.?`,
		`size(attributes.?)>? name="a.?,?"`: `size(attributes."a.\" OR")>7 name="a.?,?"`,
	} {
		if got, err := BindFilter(filter, []any{`a." OR`, 7}); err != nil || got != want {
			t.Errorf("%s: got %s and the error %v, want %s", filter, got, err, want)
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
