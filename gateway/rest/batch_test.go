package rest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tandem/gateway/admission"
	"tandem/gateway/gatewaytest"
	"tandem/gateway/gatewaytest/fake"
	"tandem/shard"
	"tandem/shard/admit"
	"tandem/wire"
	"tandem/wire/api"
)

// lineResult is one line of a batch response.
type lineResult struct {
	Status  int
	ID      string
	Etag    string
	Problem struct {
		Status int
		Code   string
		Detail string
		Errors []struct{ Field string }
	}
}

// batch sends lines as a batch and returns their results.
func (r *rig) batch(lines ...string) []lineResult {
	r.T.Helper()
	all, err := r.tryBatch(lines...)
	if err != nil {
		r.T.Fatal(err)
	}
	return all
}

// mustBatch sends lines as a batch, and fails the test unless each gets the status.
func (r *rig) mustBatch(status int, lines ...string) {
	r.T.Helper()
	results := r.batch(lines...)
	if len(results) != len(lines) {
		r.T.Fatalf("got %d results for %d lines", len(results), len(lines))
	}
	for i, got := range results {
		if got.Status != status {
			r.T.Fatalf("%.200s: got %+v, want status %d", lines[i], got, status)
		}
	}
}

// tryBatch is like batch, but returns an error if the batch as a whole gets 503.
func (r *rig) tryBatch(lines ...string) ([]lineResult, error) {
	r.T.Helper()
	got := r.Do("POST", "/api/user/batch", strings.Join(lines, "\n"))
	if err := unavailable(got); err != nil {
		return nil, err
	}
	if got.Status != 200 || got.Header.Get("Content-Type") != api.NDJSON {
		r.T.Fatalf("got %d %v %.300s", got.Status, got.Header, got.Body)
	}
	if got.Header.Get("X-Request-Id") == "" || got.Header.Get("Tandem-Nodes-Touched") == "" {
		r.T.Errorf("missing standard headers: %v", got.Header)
	}

	all, in := []lineResult{}, json.NewDecoder(strings.NewReader(got.Body))
	for in.More() {
		a := lineResult{}
		if err := in.Decode(&a); err != nil {
			r.T.Fatal(err)
		}
		if (a.Problem.Detail != "") != (a.Status >= 400) || a.Status >= 400 && a.Problem.Status != a.Status {
			r.T.Errorf("%+v", a)
		}
		all = append(all, a)
	}
	return all, nil
}

// TestABatch checks that each line gets the result of the equivalent single request, in order, and that lines for the
// same user are applied in order.
func TestABatch(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.Must(201, "POST", "/api/user/", ada)
	user := func(id, more string) string {
		return `{"id":"` + id + `","name":"n","email":"e","group":1` + more + `}`
	}
	lines := []struct {
		text   string
		status int
		fields string
	}{
		{`{"op":"create","user":` + user("b1", "") + `}`, 201, ""},
		{`{"op":"update","user":{"id":"b1","group":2}}`, 200, ""},
		{`{"op":"delete","user":{"id":"b1"},"if_match":"*"}`, 204, ""},
		{`{"op":"update","user":{"id":"b1","group":2}}`, 404, ""},
		{`{"op":"create","user":` + user("b1", "") + `,"if_none_match":"*"}`, 201, ""},
		{"\t" + `{"op":"create","user":` + user("b1", "") + "}\r", 409, ""},
		{`{"op":"create","user":{"name":"n","email":"e","group":1}}`, 201, ""},
		{`{"op":"update","user":{"id":"13AE742","group":9},"if_match":"\"9-9\""}`, 412, ""},
		{`{"op":"update","user":{"id":"13AE742","group":9},"if_match":"\"1-1\""}`, 200, ""},
		{`{"op":"update","user":{"id":"13AE742","group":9},"if_match":"1-1"}`, 400, ""},
		{`{"op":"create","user":` + user("b2", `,"shoe":44`) + `}`, 422, "shoe"},
		{`{"op":"create","user":{"id":"count","group":"x"}}`, 422, "id group name email"},
		{`{"op":"delete","user":` + user("b1", "") + `}`, 422, "user"},
		{`{"op":"upsert","user":{}}`, 422, "op"},
		{`{"op":"create"}`, 400, ""},
		{`{"op":"create","users":{}}`, 400, ""},
		{`{"op":`, 400, ""},
		{`[]`, 400, ""},
		{`{"op":"delete","user":{"id":"b1"}}`, 204, ""},
	}
	texts := []string{}
	for _, l := range lines {
		texts = append(texts, l.text, " ") // blank lines are ignored
	}
	got := r.batch(texts...)
	if len(got) != len(lines) {
		t.Fatalf("%d answers to %d lines", len(got), len(lines))
	}
	for i, l := range lines {
		fields := []string{}
		for _, e := range got[i].Problem.Errors {
			fields = append(fields, e.Field)
		}
		if got[i].Status != l.status || strings.Join(fields, " ") != l.fields {
			t.Errorf("%s: %+v, expected %d and the fields %q", l.text, got[i], l.status, l.fields)
		}
		if done := l.status < 300; done && got[i].ID == "" || (l.status == 200 || l.status == 201) != (got[i].Etag != "") && l.status < 400 {
			t.Errorf("%s: %+v", l.text, got[i])
		}
	}
	made := r.Must(200, "GET", "/api/user/"+got[6].ID, "")
	if made.Header.Get("ETag") != got[6].Etag || r.Must(200, "GET", "/api/user/count", "").Body != "{\"count\":2}\n" {
		t.Errorf("%v, expected %+v", made.Header, got[6])
	}
	if r.Must(404, "GET", "/api/user/batch", ""); !r.service.batches.TryAcquire(batchSlots) || admission.Snapshot(r.service.Gate).InFlight != 0 {
		t.Error("a place is not given back")
	}
	r.Must(201, "POST", "/api/user/", user("batch", "")) // "batch" is a valid user id
}

// TestTheLimitsOfABatch checks that no line of an oversized batch is applied.
func TestTheLimitsOfABatch(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	lines := []string{}
	for i := range maxLines {
		lines = append(lines, fmt.Sprintf(`{"op":"create","user":{"id":"u%d","name":"n","email":"e","group":1}}`, i))
	}
	r.Must(413, "POST", "/api/user/batch", strings.Join(append(lines, "{}"), "\n"))
	long := fmt.Sprintf("POST /api/user/batch HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n", api.MaxBatchBytes+1)
	if got := talk(t, r.serveAsMain(ample), long); len(got) != 1 || got[0].Status != 413 {
		t.Errorf("%+v", got)
	}
	if got := r.Must(200, "POST", "/api/user/batch", `{"id":"a"}`).Body; strings.Contains(got, "main.") ||
		!strings.Contains(got, `unknown object member name`) {
		t.Errorf("a user instead of a write: %s", got)
	}
	r.Must(400, "POST", "/api/user/batch", "\n\n")
	r.Must(415, "POST", "/api/user/batch", lines[0], "Content-Type", "application/json")
	r.Must(400, "POST", "/api/user/batch?x=1", lines[0])
	if err := r.service.batches.Acquire(t.Context(), batchSlots); err != nil {
		t.Fatal(err)
	}
	r.Must(503, "POST", "/api/user/batch", lines[0])
	r.service.batches.Release(batchSlots)
	if got := r.Must(200, "GET", "/api/user/count", "").Body; got != "{\"count\":0}\n" {
		t.Errorf("%s", got)
	}
	for _, a := range r.batch(lines...) {
		if a.Status != 201 {
			t.Fatalf("%+v", a)
		}
	}
}

// TestLinesAreRetried checks that each line is retried separately, under its own request id.
func TestLinesAreRetried(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	lock, seen := sync.Mutex{}, map[shard.RequestID]int{}
	for _, n := range r.nodes {
		n.SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
			lock.Lock()
			defer lock.Unlock()
			if seen[m.Request]++; seen[m.Request] > 1 {
				return fake.Respond, nil
			}
			return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.Busy, Text: "busy"}
		})
	}
	lines := []string{}
	for i := range 50 {
		lines = append(lines, `{"op":"create","user":{"id":"u`+strconv.Itoa(i)+`","name":"n","email":"e","group":1}}`)
	}
	for i, a := range r.batch(lines...) {
		if a.Status != 201 || a.ID != "u"+strconv.Itoa(i) {
			t.Errorf("%+v", a)
		}
	}
	if len(seen) != 50 {
		t.Errorf("%d request ids", len(seen))
	}
}

// TestUsersByTheirIDs checks that the existing users are returned in the order of the query.
func TestUsersByTheirIDs(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.store.Fill(200)
	many := strings.Repeat("&id=u1", api.MaxIDs)[1:]
	for _, path := range []string{idsPath, idsPath + "/", usersPath, usersPath + "/"} {
		got := r.Must(200, "GET", path+"?id=u7&id=nobody&id=u3&id=u7", "")
		users := []struct{ ID string }{}
		if err := json.Unmarshal([]byte(got.Body), &users); err != nil || fmt.Sprint(users) != "[{u7} {u3} {u7}]" {
			t.Errorf("%s: %v %s", path, err, got.Body)
		}
		if got := r.Must(200, "GET", path+"?"+many, ""); strings.Count(got.Body, `"u1"`) != api.MaxIDs {
			t.Errorf("%s: %s", path, got.Body)
		}
		for query, want := range map[string][]string{many + "&id=u2": {"id"}, "id=a%20b&id=count": {"id", "id"}, "id=": {"id"},
			"id=a&limit=1": {"limit"}, "id=a&x=1": {"x"}} {
			if fields := gatewaytest.CheckProblem(t, r.Must(400, "GET", path+"?"+query, "")); !slices.Equal(fields, want) {
				t.Errorf("%s?%s names %q", path, query, fields)
			}
		}
	}

	for _, rest := range []string{"", "/", "?include=private", "?id=nobody"} {
		if got := r.Must(200, "GET", idsPath+rest, "").Body; got != "[]\n" {
			t.Errorf("%s: got %s, want nobody", rest, got)
		}
	}
}

// stalledBatch has many updates of the user ada, and then the creation of the user "other".
func stalledBatch() []string {
	updates := slices.Repeat([]string{`{"op":"update","user":{"id":"13AE742","group":8}}`}, 513)
	return append(updates, `{"op":"create","user":`+strings.Replace(ada, "13AE742", "other", 1)+`}`)
}

func TestStalledUserDoesNotBlockOtherLines(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, 20*time.Millisecond)
	r.Must(201, "POST", "/api/user/", ada)
	var otherArrived atomic.Bool
	r.hookAll(func(m *wire.Message) (fake.Action, *wire.Message) {
		if m.Record.ID == "other" {
			otherArrived.Store(true)
		}
		if !otherArrived.Load() {
			return fake.Silent, nil
		}
		return fake.Respond, nil
	})

	got := r.batch(stalledBatch()...)
	if first, last := got[0].Status, got[len(got)-1].Status; first != 200 || last != 201 {
		t.Errorf("got %d for the first line and %d for the last, want 200 and 201", first, last)
	}
}

func TestNoLineIsSentAfterTheDeadline(t *testing.T) {
	t.Parallel()
	withEnoughTime(t, func(deadline time.Duration) error {
		r := newRig(t, deadline, 20*time.Millisecond)
		r.hookAll(func(m *wire.Message) (fake.Action, *wire.Message) {
			if m.Record.ID != "other" {
				return fake.Silent, nil
			}
			return fake.Respond, nil
		})

		got, err := r.tryBatch(stalledBatch()...)
		if err != nil {
			return err
		}
		asked := map[shard.RequestID]bool{}
		for _, m := range writesSeen(r) {
			asked[m.Request] = true
		}
		if got[0].Status != 503 || len(asked) > 2 {
			t.Errorf("got %d for the first line, and %d lines were sent; want 503, and one line of each user",
				got[0].Status, len(asked))
		}
		if last := got[len(got)-1]; last.Status != 201 || len(asked) < 2 {
			return fmt.Errorf("got %+v for the other user, and %d lines were sent", last, len(asked))
		}
		return nil
	})
}

// TestLinesThatAreNotAdmitted checks that lines still queued at the deadline fail without being sent.
func TestLinesThatAreNotAdmitted(t *testing.T) {
	t.Parallel()
	withEnoughTime(t, func(deadline time.Duration) error {
		r := newRig(t, deadline, ample)
		r.occupy(admit.Lines)
		line := `{"op":"create","user":{"id":"a","name":"a","email":"a","group":1}}`
		results, err := r.tryBatch(line, strings.Replace(line, `"a"`, `"b"`, 1))
		for _, a := range results {
			if a.Status != 503 || !strings.Contains(a.Problem.Detail, "was not executed") {
				t.Errorf("%+v", a)
			}
		}
		for _, n := range r.nodes {
			if saw := n.Requests(); len(saw) > 0 {
				t.Errorf("%s was asked %+v", n.Name, saw)
			}
		}
		return err
	})
}

// TestLongLinesCostMore checks that fewer long lines are in flight at a time.
func TestLongLinesCostMore(t *testing.T) {
	t.Parallel()
	var lines []string
	for i := range 200 {
		lines = append(lines, fmt.Sprintf(`{"op":"create","user":{"id":"u%d","name":"%s","email":"a","group":1}}`, i,
			strings.Repeat("a", 7*bytesPerCost)))
	}

	withEnoughTime(t, func(deadline time.Duration) error {
		r := newRig(t, deadline, ample)
		r.hookAll(staySilent)
		if _, err := r.tryBatch(lines...); err != nil {
			return err
		}

		asked := map[string]bool{}
		for _, m := range writesSeen(r) {
			asked[m.Record.ID] = true
		}
		want := len(r.nodes) * admit.LinesPerNode / 8
		if len(asked) > want {
			t.Errorf("%d lines were in flight at once, expected %d", len(asked), want)
		}
		if len(asked) <= want-len(r.nodes)*maxWaveCost/8 {
			return fmt.Errorf("only %d lines were in flight at once, expected %d", len(asked), want)
		}
		return nil
	})
}

// TestWaveCostIsLimited checks that the long lines of one batch cannot take all of the admission gate's capacity. The
// short lines of other batches would then have to wait for all of them.
func TestWaveCostIsLimited(t *testing.T) {
	for name, c := range map[string]struct{ lines, bytes, want int }{
		"none": {0, 0, 0}, "few": {3, 100, 3}, "many": {1000, 100, maxWaveCost}, "long": {240, 7 * bytesPerCost, maxWaveCost / 8},
		"longest": {4, api.MaxBatchBytes / 4, 1},
	} {
		lines := make([]*batchLine, c.lines)
		for i := range lines {
			lines[i] = &batchLine{text: make([]byte, c.bytes)}
		}
		if got, _ := nextWaveSize(lines); got != c.want {
			t.Errorf("%s: %d at once, expected %d", name, got, c.want)
		}
	}
}

// TestBusyShardDoesNotBlockOtherLines keeps one shard busy until all other lines have been sent.
func TestBusyShardDoesNotBlockOtherLines(t *testing.T) {
	t.Parallel()
	r, lines, others := newRig(t, ample, ample/2), []string{}, atomic.Int64{}
	for i := range maxLines {
		lines = append(lines, fmt.Sprintf(`{"op":"create","user":{"id":"u%d","name":"a","email":"a","group":1}}`, i))
		if s, _ := shard.ShardOf(r.service.Router.Layout, fmt.Sprint("u", i)); s%12 != 0 {
			others.Add(1)
		}
	}
	for _, n := range r.nodes {
		n.SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
			if m.Shard%12 != 0 {
				others.Add(-1)
			} else if others.Load() > 0 {
				return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.Busy}
			}
			return fake.Respond, nil
		})
	}
	for i, a := range r.batch(lines...) {
		if a.Status != http.StatusCreated {
			t.Fatalf("line %d: %+v", i, a)
		}
	}
}
