package check

import (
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
