package check

import (
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/bench/target"
	"tandem/bench/workload"
)

func TestUniqueReportsOnlyWhatNoOrderExplains(t *testing.T) {
	const unanswered, refused = 0, 409

	for _, field := range workload.UniqueFields {
		// at returns a request about the value v, or for a get one that finds the user without it.
		at := func(from, to time.Duration, kind, id string, status int) target.Sample {
			s := target.Sample{Op: workload.Operation{Kind: kind, User: workload.User{ID: id}}, Sent: from, Done: to,
				Status: status, Failed: status == unanswered}
			if kind != workload.OpGet && kind != workload.OpDelete {
				s.Op.User = workload.WithValue(s.Op.User, field, "v")
			}
			if status == refused {
				s.Taken = field
			} else if status/100 == 2 && kind != workload.OpLookup {
				s.Read = s.Op.User
			}
			return s
		}
		take, halfway := at(1, 2, "create", "a", 201), at(1, 2, "update", "a", unanswered)

		for name, c := range map[string]struct {
			want    string
			samples []target.Sample
		}{
			"both win":          {"shared", []target.Sample{take, at(1, 2, "update", "b", 200)}},
			"one wins":          {"", []target.Sample{take, at(1, 2, "update", "b", refused)}},
			"released too late": {"shared", []target.Sample{take, at(3, 4, "create", "b", 201), at(5, 6, "delete", "a", 204)}},
			"released in time":  {"", []target.Sample{take, at(3, 6, "create", "b", 201), at(4, 7, "delete", "a", 204)}},
			"perhaps released": {"", []target.Sample{take, at(3, 4, "delete", "a", unanswered),
				at(5, 6, "create", "b", 201)}},

			"missed":           {"missed", []target.Sample{take, at(3, 4, "lookup", "", 200)}},
			"not yet taken":    {"", []target.Sample{take, at(1, 4, "lookup", "", 200)}},
			"just being freed": {"", []target.Sample{take, at(3, 5, "lookup", "", 200), at(4, 6, "delete", "a", 204)}},

			"never taken": {"was free", []target.Sample{at(1, 2, "create", "b", refused)}},
			"freed":       {"was free", []target.Sample{take, at(3, 4, "delete", "a", 204), at(5, 6, "create", "b", refused)}},
			"abandoned": {"was free", []target.Sample{halfway, at(3, 4, "create", "b", refused),
				at(5, 6, "get", "a", 200)}},
			"perhaps taken late": {"", []target.Sample{halfway, at(3, 4, "get", "a", 200), at(5, 6, "create", "b", refused),
				at(7, 8, "delete", "a", 204)}},
		} {
			got := Unique(c.samples)
			if (len(got) == 0) != (c.want == "") || !strings.Contains(strings.Join(got, "\n"), c.want) {
				t.Errorf("%s, %s: got %q, want %q", field, name, got, c.want)
			}
		}
	}
}

func TestUniqueChecksEachElement(t *testing.T) {
	request := func(kind, id string, elements ...string) target.Sample {
		u := workload.WithValue(workload.User{ID: id}, workload.ArrayField, elements...)
		return target.Sample{Op: workload.Operation{Kind: kind, User: u}, Status: 200, Read: u}
	}
	refused := func(elements ...string) target.Sample {
		return target.Sample{Op: request("update", "b", elements...).Op, Status: 409, Taken: workload.ArrayField}
	}

	for name, c := range map[string]struct {
		last target.Sample
		want string
	}{
		"shares a kept element":   {request("update", "b", "own", "kept"), `shared attributes.linked "kept"`},
		"shares an added element": {request("create", "b", "added", "own"), `shared attributes.linked "added"`},
		"takes a removed element": {request("update", "b", "own", "removed"), ""},
		"refused for one element": {refused("own", "kept"), ""},
		"stays blocked":           {refused("own", "removed"), "was free"},
		"misses a kept element":   {request("lookup", "", "kept"), "missed"},
		"misses a removed one":    {request("lookup", "", "removed"), ""},
	} {
		samples := []target.Sample{
			request("create", "a", "removed", "kept"), request("update", "a", "kept", "added"), c.last,
		}
		for i := range samples {
			samples[i].Sent, samples[i].Done = time.Duration(2*i), time.Duration(2*i+1)
		}
		if got := strings.Join(Unique(samples), "\n"); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestEveryValueOfARaceIsProbed(t *testing.T) {
	for arrays, want := range map[bool]int{false: 2, true: 4} {
		w, most := workload.Workload{Records: 100, Options: true, Arrays: arrays}, 0
		for number := range uint64(30) {
			var samples []target.Sample
			for _, op := range workload.Racers(w, workload.Operation{Number: number}) {
				samples = append(samples, target.Sample{Op: op, Phase: workload.PhaseRun, Failed: true})
			}

			probed := map[string][]string{}
			for lookup := range racedFor(samples) {
				field, value := workload.Sought(lookup)
				probed[field] = append(probed[field], value)
			}
			most = max(most, len(probed))

			for _, field := range workload.UniqueFields {
				for _, value := range workload.ValuesOf(samples[len(samples)-1].Op.User, field) {
					contested := field != workload.EmailField || strings.Contains(value, "@tenants.")
					if slices.Contains(probed[field], value) != contested {
						t.Errorf("race %d: %s %q: want probed = %t", number, field, value, contested)
					}
				}
			}
		}
		if most != want {
			t.Errorf("arrays %t: the largest race has %d fields, want %d", arrays, most, want)
		}
	}
}
