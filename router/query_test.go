package router

import (
	"cmp"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire/api"
)

func TestStepsOfAQuery(t *testing.T) {
	r := newUniqueRig(t, ample)
	r.store.AddIndexes(shard.IndexFor(&shard.Filter{Fields: shard.HasEmail}))
	r.store.Put(shard.Record{ID: "ada", Email: "one"})
	for i := range maxLookupUsers + 1 {
		r.store.Put(shard.Record{ID: strconv.Itoa(i), Email: "many", Group: 7})
	}
	set := *r.router.Views.Load()
	set.Indexed = Indexed{Revision: 1, Names: []string{"name", "updated"}} // which no replica has built yet
	r.router.Views.Store(&set)
	costs := map[Cost]string{CostRead: "read", CostLookup: "lookup", CostList: "list", CostPage: "page", CostScan: "scan",
		CostNarrow: "narrow"}
	steps := map[Step]string{StepLookup: "Do", stepList: "readList", stepScan: "readScan"}

	for text, want := range map[string]struct {
		steps         string
		counts, users int
	}{
		"":                                {"list page readList", 1, 10},
		"filter=id=ada":                   {"read Do", 0, 1},
		"email=one":                       {"lookup readList", 1, 1},
		"email=many":                      {"lookup readList page readList", 1, 9},
		"q=many":                          {"list page readScan", 1, 9},
		"order_by=id":                     {"scan readScan", 1, 10},
		"email=one&order_by=id":           {"narrow readScan", 0, 1},
		"filter=group=7":                  {"list page readList narrow readScan scan readScan", 2, 9}, // without its index
		"email=one&q=one":                 {"narrow readScan", 0, 1},
		"email=one&q=one&limit=101":       {"list page readScan", 0, 1},
		"order_by=name":                   {"narrow readScan scan readScan", 1, 10},
		`filter=name=""&order_by=updated`: {"narrow readScan scan readScan", 1, 10},
		"filter=id=ada OR email=many":     {"read Do narrow readScan", 0, 10},
		"filter=id=ada OR (one)":          {"scan readScan", 1, 1},
		"filter=id=ada OR group=7":        {"read Do narrow readScan scan readScan", 1, 10}, // without its index
	} {
		values, _ := url.ParseQuery(text)
		q, _ := api.ParseListQuery(values)
		j := NewJob(&q, Caller{Began: host.Clock(), Timeout: ample, ScanTimeout: ample, Round: ample, NoLookup: true})

		var taken []string
		for Advance(r.router, &j) {
			taken = append(taken, cmp.Or(steps[j.Step], costs[j.Cost]))
			if j.Step == StepLookup {
				Do(r.router, LookupWave(r.router, nil, &j), host.Clock())
			}
			if j.Step != StepAdmit {
				j.Err = j.Read(r.router, &j)
			}
		}

		counts := 0
		for _, phase := range j.Result.Phases {
			if phase.Name == PhaseCounts {
				counts++
			}
		}
		got, users := strings.Join(taken, " "), len(j.Result.Users)
		if j.Err != nil || got != want.steps || counts != want.counts || users != want.users {
			t.Errorf("%q: got %q with %d counts, %d users and error %v, want %+v", text, got, counts, users, j.Err, want)
		}
	}
}
