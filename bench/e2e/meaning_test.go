package e2e

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/client"
	"tandem/wire/api"
)

var drawnFilters = flag.Int("filters.drawn", 160, "how many filters TestFiltersMeanWhatTheManualSays draws")

var timeLayouts = []string{time.RFC3339Nano, "2006-01-02 15:04:05.999-07", "2006-01-02T15:04:05.000"}

// expression is a condition on an attribute, or an AND or OR of its operands.
type expression struct {
	Op, Path, Measure string
	Value             any
	Operands          []*expression
	Not               bool
}

// evaluate returns the ids that each filter selects according to the manual.
func evaluate(t *testing.T, users map[string]map[string]any, filters []*expression) (ids [][]string) {
	input, _ := json.Marshal([]any{users, filters})
	evaluator := exec.Command("python3", "-X", "utf8", "testdata/evaluator.py")
	evaluator.Stdin, evaluator.Stderr = bytes.NewReader(input), t.Output()
	output, err := evaluator.Output()
	succeed(t, cmp.Or(err, json.Unmarshal(output, &ids)))

	return ids
}

// drawnTime returns one of a few instants around a midnight, in one of its spellings.
func drawnTime(r *rand.Rand) (string, time.Time) {
	at := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	at = at.Add(oneOf(r, -25*time.Hour, -time.Hour, 0, 0, time.Second/2, time.Second, 3*time.Hour))
	if at.Equal(at.Truncate(24*time.Hour)) && r.IntN(4) == 0 {
		return at.Format(time.DateOnly), at
	}
	layout := oneOf(r, timeLayouts...)
	if strings.Contains(layout, "07") {
		at = at.In(time.FixedZone("", oneOf(r, 0, 0, -5, 1, 14)*3600))
	}
	return at.Format(layout), at
}

func drawnScalar(r *rand.Rand) any {
	at, _ := drawnTime(r)
	return oneOf[any](r, 1, 1, 2.5, true, "1", "x", "x", "é*", "", "2027", at, at)
}

// drawnObject has two scalars or arrays of them, and may have objects or arrays of them.
func drawnObject(r *rand.Rand, depth int) map[string]any {
	o := map[string]any{}
	for _, key := range []string{"p", "q"} {
		if r.IntN(6) > 0 {
			o[key] = oneOf(r, drawnScalar(r), drawnScalar(r), drawnScalar(r), nil, any([]any{}), any([]any{drawnScalar(r), drawnScalar(r)}))
		}
	}
	for _, key := range []string{"a", "b"}[:depth] {
		elements := []any{}
		for range r.IntN(4) {
			elements = append(elements, oneOf(r, any(drawnObject(r, depth-1)), any(drawnObject(r, depth-1)), drawnScalar(r)))
		}
		o[key] = oneOf[any](r, elements, elements, elements, drawnObject(r, depth-1), nil)
	}
	return o
}

// drawnFilter returns a filter whose conditions are mostly about the same array.
func drawnFilter(r *rand.Rand, depth int) *expression {
	e := &expression{Not: r.IntN(5) == 0}
	if depth > 0 && r.IntN(5) > 0 {
		e.Op = oneOf(r, "AND", "AND", "AND", "OR")
		for range 2 + r.IntN(2) {
			e.Operands = append(e.Operands, drawnFilter(r, r.IntN(depth)))
		}
		return e
	}

	e.Path = oneOf(r, "a.p", "a.p", "a.q", "a.q", "a.a.p", "a.a.q", "a.a", "b.p", "b.q", "a", "p", "at", "at")
	e.Op, e.Value = oneOf(r, "=", "=", "=", "!=", "<", "<=", ">", ">="), drawnScalar(r)
	switch r.IntN(10) {
	case 0:
		e.Measure, e.Value = "size", r.IntN(3)
	case 1:
		e.Measure, e.Op = "type", oneOf(r, "=", "!=")
		e.Value = oneOf(r, "null", "boolean", "integer", "number", "string", "array", "object")
	case 3, 4:
		e.Value, _ = drawnTime(r)
	case 2:
		e.Op, e.Value = "starts_with", oneOf(r, "x", "2", "2026", "2027-01", "2026-12-31", "2027-01-01T0", "2027-01-01 ")
	}
	return e
}

func (e *expression) String() string {
	value, _ := json.Marshal(e.Value)
	literal := strings.ReplaceAll(string(value), "*", `\u002a`)
	var parts []string
	for _, operand := range e.Operands {
		parts = append(parts, operand.String())
	}

	text := "attributes." + e.Path + e.Op + literal
	switch {
	case parts != nil:
		text = "(" + strings.Join(parts, " "+e.Op+" ") + ")"
	case e.Measure != "":
		text = e.Measure + "(attributes." + e.Path + ")" + e.Op + literal
	case e.Op == "starts_with":
		text = "starts_with(attributes." + e.Path + ", " + literal + ")"
	}
	return map[bool]string{true: "NOT "}[e.Not] + text
}

// Every use of a filter must agree with the evaluator, with and without indexes.
func TestFiltersMeanWhatTheManualSays(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)
	via := connect(t, c.clientURLs()["direct"], client.Options{})
	r := rand.New(rand.NewPCG(5, 6))

	users, times := map[string]map[string]any{}, map[string]time.Time{}
	var ids []string
	for i := range 200 {
		id := fmt.Sprintf("u%03d", i)
		ids, users[id] = append(ids, id), drawnObject(r, 2)
		users[id]["at"], times[id] = drawnTime(r)
	}
	// batch sends a line for each user, and returns those whose lines succeed.
	batch := func(line func(id string) map[string]any) (written []string) {
		var body []byte
		for _, id := range ids {
			text, _ := json.Marshal(line(id))
			body = append(append(body, text...), '\n')
		}
		for result := range strings.Lines(c.must(200, "POST", "/api/user/batch?strict=false", string(body), "Content-Type", "application/x-ndjson").body) {
			var got struct {
				Status  int
				ID      string
				Problem struct{ Detail string }
			}
			succeed(t, json.Unmarshal([]byte(result), &got))
			if got.Status < 300 {
				written = append(written, got.ID)
			} else if got.Status != 412 || !strings.Contains(got.Problem.Detail, "attributes.") {
				t.Fatalf("got %s, want success or the condition that failed", result)
			}
		}
		return written
	}
	store := func(id string) map[string]any {
		return map[string]any{"op": "replace", "user": map[string]any{"id": id, "name": "", "email": "", "group": 0, "attributes": users[id]}}
	}
	batch(store)

	var filters []*expression
	for range *drawnFilters {
		filters = append(filters, drawnFilter(r, 1+r.IntN(3)))
	}
	selected := evaluate(t, users, filters)

	check := func(phase string) {
		refused, selective := 0, 0
		for n, e := range filters {
			filter, want := e.String(), selected[n]
			if _, bad := api.ParseCondition(&api.LastCondition{}, filter, true); bad != nil && strings.Contains(bad[0].Detail, "ties") {
				refused++
				continue
			}
			if len(want) > 0 && len(want) < len(ids) {
				selective++
			}

			q := client.Query{Filter: filter, PageSize: 70, Lenient: true}
			err := compareQuery(t.Context(), via, q, want)
			q.OrderBy, q.PageSize = "attributes.at"+oneOf(r, "", " desc"), 1000
			page, pageErr := via.Page(t.Context(), q)
			var ordered []string
			for _, u := range page.Users {
				ordered = append(ordered, u.ID)
			}
			inOrder := slices.IsSortedFunc(ordered, func(a, b string) int {
				order := cmp.Compare(times[a].Unix(), times[b].Unix())
				return map[bool]int{true: -order, false: order}[strings.HasSuffix(q.OrderBy, "desc")]
			})
			q.PageSize = 70
			err = cmp.Or(err, pageErr, compareQuery(t.Context(), via, q, ordered))
			if err != nil || !inOrder || !slices.Equal(slices.Sorted(slices.Values(ordered)), want) {
				t.Fatalf("%s, %s: got the error %v and the order %v, want %v", phase, filter, err, ordered, want)
			}

			if n%4 == 0 {
				got := batch(func(id string) map[string]any {
					return map[string]any{"op": "update", "user": map[string]any{"id": id, "group": n}, "if": filter}
				})
				if !slices.Equal(got, want) {
					t.Fatalf("%s, if %s: wrote %v, want %v", phase, filter, got, want)
				}
			}
			if _, bad := api.ParseCondition(&api.LastCondition{}, filter, false); n%16 == 0 && bad == nil {
				c.mustTandem("user", "delete", "--yes", "--trust-filter", "--filter", filter)
				left := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return slices.Contains(want, id) })
				if err := compareQuery(t.Context(), via, client.Query{PageSize: 1000}, left); err != nil {
					t.Fatalf("%s, after a delete by %s: %v", phase, filter, err)
				}
				batch(store)
			}
		}
		t.Logf("%s: of %d filters, %d select some users but not all, and %d exceed a limit", phase, *drawnFilters, selective, refused)
		if selective < *drawnFilters/2 {
			t.Error("too few filters tell the users apart")
		}
	}

	check("without indexes")
	for _, path := range []string{"at", "p", "a", "a.p", "a.q", "a.a.p", "b.p"} {
		c.mustTandem("index", "create", "attributes."+path)
	}
	check("with indexes")
}

// Rule R128, for the rejection that a gateway decides.
func TestAWriteOfATakenValueStaysRejected(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)
	c.mustTandem("index", "create", "email", "--unique")
	c.must(201, "POST", "/api/user", `{"id":"other","name":"","email":"other@x","group":0}`)

	for method, path := range map[string]string{"POST": "/api/user", "PATCH": "/api/user/other"} {
		id := map[string]string{"POST": "new", "PATCH": "other"}[method]
		body := fmt.Sprintf(`{"id":%q,"name":"","email":"%s@x","group":0}`, id, method)
		c.must(201, "POST", "/api/user", strings.Replace(body, id, "owner", 1))

		c.must(409, method, path, body, "Idempotency-Key", "first")
		c.must(204, "DELETE", "/api/user/owner", "")
		c.must(409, method, path, body, "Idempotency-Key", "first")
		c.must(map[string]int{"POST": 201, "PATCH": 200}[method], method, path, body, "Idempotency-Key", "second")
	}
}

func TestTheLastReleasesIndexOfTimesIsRebuilt(t *testing.T) {
	t.Parallel()
	plan := planTest(t, 3)
	plan.Bin, plan.Shards = siteRelease(t), 3
	c := startPlan(t, plan)
	for id, at := range map[string]string{"first": "2027-02-01T01:00:00+14:00", "second": "2027-01-31T12:00:00Z",
		"third": "2027-01-31 08:00:00-05"} {
		c.must(201, "POST", "/api/user", fmt.Sprintf(`{"id":%q,"name":"","email":"","group":0,"attributes":{"at":%q}}`, id, at))
	}
	c.mustTandem("index", "create", "attributes.at")

	c.plan.Bin = binaries
	for i := range c.processes {
		c.stop(i)
		c.start(i)
	}

	// A count trusts the records, so nothing but the check at the start can notice them.
	awaitText(t, "the count", func() (string, error) {
		got, err := c.ask("GET", "/api/user/count?filter=attributes.at=(2027-01-31T11:00:00Z+OR+2027-01-31T13:00:00Z)", "")
		return got.header.Get(api.SourceHeader) + got.body, err
	}, `index{"count":2}`)
}
