package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"tandem/bench/target"
	"tandem/bench/workload"
)

// op builds one operation of a history. The optional arguments are the response's ETag and the request's If-Match.
func op(kind string, from, to int64, fields workload.User, status int, read workload.User, more ...string) porcupine.Operation {
	match, tag := "", ""
	if len(more) > 0 {
		tag = more[0]
	}
	if len(more) > 1 {
		match = more[1]
	}
	return porcupine.Operation{Input: input{Kind: kind, User: fields, Match: match}, Output: output{status, read, tag}, Call: from,
		Return: to}
}

func TestHistories(t *testing.T) {
	none, u := workload.User{ID: "a"}, workload.User{ID: "a", Name: "n1", Email: "e1", Group: 1}
	renamed, name2 := workload.User{ID: "a", Name: "n2", Email: "e1", Group: 1}, workload.User{ID: "a", Name: "n2"}
	create, update := op(workload.OpCreate, 1, 2, u, 201, u, "1"), op(workload.OpUpdate, 3, 4, name2, 200, renamed, "2")
	lost := op(workload.OpUpdate, 3, Never, name2, 0, workload.User{})
	cases := []struct {
		name    string
		initial UserState
		want    porcupine.CheckResult
		history []porcupine.Operation
	}{
		{"create and read", UserState{Known: true}, porcupine.Ok, []porcupine.Operation{create,
			op(workload.OpGet, 3, 4, none, 200, u, "1")}},
		{"a write that is not seen", UserState{Known: true}, porcupine.Illegal,
			[]porcupine.Operation{create, update, op(workload.OpGet, 5, 6, none, 200, u, "1")}},
		{"a create that is not seen", UserState{Known: true}, porcupine.Illegal,
			[]porcupine.Operation{create, op(workload.OpGet, 3, 4, none, 404, workload.User{})}},
		{"a read concurrent with a write", UserState{Known: true}, porcupine.Ok, []porcupine.Operation{create, update,
			op(workload.OpGet, 3, 5, none, 200, u, "1")}},
		{"a read with the wrong ETag", UserState{Known: true}, porcupine.Illegal, []porcupine.Operation{create,
			op(workload.OpGet, 3, 4, none, 200, u, "7")}},
		{"created twice", UserState{Known: true}, porcupine.Illegal, []porcupine.Operation{create,
			op(workload.OpCreate, 3, 4, u, 201, u, "2")}},
		{"conflict without a user", UserState{Known: true}, porcupine.Illegal,
			[]porcupine.Operation{op(workload.OpCreate, 1, 2, u, 409, workload.User{})}},
		{"no response, applied", UserState{Known: true}, porcupine.Ok, []porcupine.Operation{create, lost,
			op(workload.OpGet, 5, 6, none, 200, renamed, "2")}},
		{"no response, not applied", UserState{Known: true}, porcupine.Ok, []porcupine.Operation{create, lost,
			op(workload.OpGet, 5, 6, none, 200, u, "1")}},
		{"no response, applied late", UserState{Known: true}, porcupine.Ok, []porcupine.Operation{create, lost,
			op(workload.OpGet, 5, 6, none, 200, u, "1"), op(workload.OpGet, 7, 8, none, 200, renamed, "2")}},
		{"no response, applied and then lost", UserState{Known: true}, porcupine.Illegal,
			[]porcupine.Operation{create, lost, op(workload.OpGet, 5, 6, none, 200, renamed, "2"),
				op(workload.OpGet, 7, 8, none, 200, u, "1")}},
		{"a delete without a response", UserState{Known: true}, porcupine.Ok,
			[]porcupine.Operation{create, op(workload.OpDelete, 3, Never, none, 0, workload.User{}), op(workload.OpGet, 5, 6, none, 404, workload.User{})}},
		{"user disappears", UserState{Known: true}, porcupine.Illegal, []porcupine.Operation{create,
			op(workload.OpGet, 3, 4, none, 200, u, "1"), op(workload.OpGet, 5, 6, none, 404, workload.User{})}},
		{"conditional update", UserState{Known: true}, porcupine.Ok, []porcupine.Operation{create,
			op(workload.OpUpdate, 3, 4, name2, 200, renamed, "2", "1"), op(workload.OpUpdate, 5, 6, name2, 412, workload.User{}, "", "1")}},
		{"update despite a stale ETag", UserState{Known: true}, porcupine.Illegal,
			[]porcupine.Operation{create, update, op(workload.OpUpdate, 5, 6, name2, 200, renamed, "3", "1")}},
		{"412 despite a matching ETag", UserState{Known: true}, porcupine.Illegal,
			[]porcupine.Operation{create, op(workload.OpUpdate, 3, 4, name2, 412, workload.User{}, "", "1")}},
		{"412 for a missing user", UserState{Known: true}, porcupine.Ok,
			[]porcupine.Operation{op(workload.OpUpdate, 1, 2, name2, 412, workload.User{}, "", "1"), create}},
		{"404 instead of 412", UserState{Known: true}, porcupine.Illegal,
			[]porcupine.Operation{op(workload.OpUpdate, 1, 2, name2, 404, workload.User{}, "", "1")}},
		{"a condition and a write without a response", UserState{Known: true}, porcupine.Ok,
			[]porcupine.Operation{create, lost, op(workload.OpUpdate, 5, 6, name2, 412, workload.User{}, "", "1"),
				op(workload.OpGet, 7, 8, none, 200, renamed, "2")}},
		{"an earlier run's user", UserState{}, porcupine.Ok, []porcupine.Operation{op(workload.OpUpdate, 1, 2, name2, 200,
			renamed, "2"), op(workload.OpGet, 3, 4, none, 200, renamed, "2")}},
		{"an earlier run's user that changes", UserState{}, porcupine.Illegal,
			[]porcupine.Operation{op(workload.OpGet, 1, 2, none, 200, u, "1"), op(workload.OpGet, 3, 4, none, 200, renamed, "2")}},
		{"many without a response", UserState{Known: true}, porcupine.Ok,
			append(slices.Repeat([]porcupine.Operation{lost}, 300), create, op(workload.OpGet, 5, 6, none, 200, u, "1"))},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			if got := checkHistory(c.history, c.initial, 5*time.Second); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

func TestConcurrentPatchesMustAllSurvive(t *testing.T) {
	const a, b, both = `{"a":"#1"}`, `{"deep":{"b":"#1"}}`, `{"a":"#1","deep":{"b":"#1"}}`
	with := func(attributes string) workload.User {
		return workload.User{ID: "a", Name: "n", Attributes: attributes}
	}
	patch := func(from, to int64, patch, result, tag string) porcupine.Operation {
		fields := workload.User{ID: "a", Attributes: patch}
		if to == Never {
			return op(workload.OpUpdate, from, to, fields, noResponse, workload.User{})
		}
		return op(workload.OpUpdate, from, to, fields, 200, with(result), tag)
	}
	get := func(at int64, result, tag string) porcupine.Operation {
		return op(workload.OpGet, at, at+1, workload.User{ID: "a"}, 200, with(result), tag)
	}
	setA, setB, openB := patch(3, 6, a, a, "2"), patch(3, 6, b, both, "3"), patch(3, Never, b, "", "")

	for name, c := range map[string]struct {
		legal   bool
		history []porcupine.Operation
	}{
		"both survive":               {true, []porcupine.Operation{setA, setB, get(7, both, "3")}},
		"one overwrites the other":   {false, []porcupine.Operation{setA, patch(3, 6, b, b, "3"), get(7, b, "3")}},
		"a key is lost later":        {false, []porcupine.Operation{setA, setB, get(7, b, "3")}},
		"no response, applied":       {true, []porcupine.Operation{setA, openB, get(7, both, "3")}},
		"no response, not applied":   {true, []porcupine.Operation{setA, openB, get(7, a, "2")}},
		"no response, other is lost": {false, []porcupine.Operation{setA, openB, get(7, b, "3")}},
		"a removal":                  {true, []porcupine.Operation{setA, setB, patch(7, 8, `{"a":null}`, b, "4")}},
		"a removal takes too much":   {false, []porcupine.Operation{setA, setB, patch(7, 8, `{"a":null}`, "", "4")}},
		"a removed key returns":      {false, []porcupine.Operation{setA, patch(7, 8, "null", "", "3"), get(9, a, "3")}},
		"a removal without response": {true, []porcupine.Operation{setA, patch(7, Never, "null", "", ""), get(9, "", "3")}},
		"nothing to remove":          {true, []porcupine.Operation{setA, patch(7, 8, `{"c":null}`, a, "2")}},
		"a change keeps the ETag":    {false, []porcupine.Operation{setA, patch(7, 8, b, both, "2")}},
	} {
		history := append(c.history, op(workload.OpCreate, 1, 2, with(""), 201, with(""), "1"))
		if got := checkHistory(history, UserState{Known: true}, time.Minute); (got == porcupine.Ok) != c.legal {
			t.Errorf("%s: got %s", name, got)
		}
	}
}

func TestIncrementsCountOnceAndConditionsHold(t *testing.T) {
	type history = []target.Sample
	// Each request is sent at the given time, and takes 2 ns.
	request := func(kind string, at time.Duration, c workload.Change, status int, result string) target.Sample {
		s := target.Sample{Op: workload.Operation{Kind: kind, User: workload.User{ID: "a"}, Change: c}, Sent: at,
			Done: at + 2, Status: status, Failed: status == 503}
		if status == 200 {
			s.Read = workload.User{ID: "a", Attributes: result}
		}
		return s
	}
	update := func(at time.Duration, c workload.Change, status int, result string) target.Sample {
		return request(workload.OpUpdate, at, c, status, result)
	}
	remove := func(at time.Duration, needs int64, status int) target.Sample {
		return request(workload.OpDelete, at, workload.Change{Needs: needs}, status, "")
	}
	get := func(result string) target.Sample { return request(workload.OpGet, 90, workload.Change{}, 200, result) }
	has := func(credits int, roles ...string) string {
		return fmt.Sprintf(`{"credits":%d,"roles":[%s]}`, credits, cmp.Or(strings.Join(roles, ","), `"x","y","x"`))
	}
	pay := func(amount int64) workload.Change { return workload.Change{Needs: amount, Credits: -amount} }
	deposit, swap := workload.Change{Credits: 3}, workload.Change{Add: "z", Remove: "x"}
	gone := request(workload.OpGet, 90, workload.Change{}, 404, "")

	legal := map[string]history{
		"concurrent increments":      {update(1, deposit, 200, has(8)), update(1, pay(5), 200, has(5)), get(has(8))},
		"one of two payments":        {update(1, pay(10), 412, ""), update(1, pay(10), 200, has(0)), get(has(0))},
		"no response, counted":       {update(1, deposit, 503, ""), get(has(13))},
		"no response, not counted":   {update(1, deposit, 503, ""), get(has(10))},
		"no response explains a 412": {update(1, pay(8), 503, ""), update(5, pay(7), 412, ""), get(has(2))},
		"roles":                      {update(1, swap, 200, has(10, `"y","z"`)), update(5, swap, 200, has(10, `"y","z"`))},
		"conditional deletes":        {remove(1, 11, 412), remove(5, 10, 204), remove(9, 10, 404), gone},
		"refused, without an effect": {update(1, deposit, 422, ""), remove(1, 5, 400), get(has(10))},
	}
	illegal := map[string]history{
		"counted twice":                {update(1, deposit, 200, has(16))},
		"counted again later":          {update(1, deposit, 200, has(13)), get(has(16))},
		"no response, counted twice":   {update(1, deposit, 503, ""), get(has(16))},
		"not counted":                  {update(1, deposit, 200, has(10))},
		"lost later":                   {update(1, deposit, 200, has(13)), get(has(10))},
		"two count as one":             {update(1, deposit, 200, has(13)), update(1, deposit, 200, has(13))},
		"overdrawn":                    {update(1, pay(7), 200, has(3)), update(1, pay(7), 200, has(-4))},
		"no response, overdrawn":       {update(1, pay(11), 503, ""), get(has(-1))},
		"412, but applied":             {update(1, pay(11), 412, ""), get(has(-1))},
		"412 of a retry, but applied":  {update(1, pay(7), 412, ""), get(has(3))},
		"412 with enough credits":      {update(1, pay(10), 412, "")},
		"412 without a condition":      {update(1, deposit, 412, "")},
		"412 for a missing user":       {remove(1, 0, 204), update(5, pay(11), 412, "")},
		"412, but deleted":             {remove(1, 11, 412), gone},
		"deleted despite a condition":  {remove(1, 11, 204)},
		"no response, wrongly deleted": {remove(1, 11, 503), gone},
		"an equal role stays":          {update(1, swap, 200, has(10, `"y","x","z"`))},
		"a role is added twice":        {update(1, swap, 503, ""), get(has(10, `"y","z","z"`))},
		"refused, but applied":         {update(1, deposit, 422, ""), get(has(13))},
	}

	initial := stored(workload.User{ID: "a", Attributes: has(10)}, "")
	for want, cases := range map[porcupine.CheckResult]map[string]history{porcupine.Ok: legal, porcupine.Illegal: illegal} {
		for name, samples := range cases {
			if got := checkHistory(groupByUser(samples)["a"], initial, time.Minute); got != want {
				t.Errorf("%s: got %s, want %s", name, got, want)
			}
		}
	}
}

func TestCountsAreBounded(t *testing.T) {
	at := func(kind string, from, to, status int, n uint64) target.Sample {
		return target.Sample{Op: workload.Operation{Kind: kind}, Sent: time.Duration(from), Done: time.Duration(to), Status: status,
			Failed: status >= 500, Count: n}
	}
	samples := []target.Sample{at(workload.OpCreate, 10, 20, 201, 0), at(workload.OpCreate, 12, 30, 503, 0), at(workload.OpDelete, 40, 50, 204, 0),
		at(workload.OpCreate, 60, 70, 409, 0)}
	for _, c := range []struct{ from, to, low, high int }{{1, 5, 5, 5}, {1, 15, 5, 7}, {21, 22, 6, 7}, {45, 46, 5, 7},
		{55, 56, 5, 6}, {80, 90, 5, 6}} {
		for n := range 12 {
			wrong, checked := Counts(append(slices.Clone(samples), at(workload.OpCount, c.from, c.to, 200, uint64(n))), 5)
			if good := n >= c.low && n <= c.high; good != (len(wrong) == 0) || checked != 1 {
				t.Errorf("count of %d between times %d and %d: got violations %v, want them only outside %d to %d",
					n, c.from, c.to, wrong, c.low, c.high)
			}
		}
	}
}
