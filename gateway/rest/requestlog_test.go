package rest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"

	"tandem/gateway/gatewaytest/fake"
	"tandem/shard"
	"tandem/wire"
)

// logOf runs requests against a gateway with the given threshold for slow requests, and returns its log lines.
func logOf(t *testing.T, r *rig, slow time.Duration, requests ...*http.Request) (lines []map[string]any) {
	t.Helper()
	log, w := bytes.Buffer{}, *r.service
	w.Config.SlowRequest, w.Log = slow, slog.New(slog.NewJSONHandler(&log, nil))
	nodes := *w.Router
	nodes.Config.SlowRequest = slow
	w.Router = &nodes
	handler := Routes(&w)
	for _, request := range requests {
		request.Header.Set("X-Request-Id", "mine")
		request.Header.Set("Traceparent", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01")
		handler.ServeHTTP(httptest.NewRecorder(), request)
	}
	for dec := json.NewDecoder(&log); dec.More(); {
		line := map[string]any{}
		if err := dec.Decode(&line); err != nil {
			t.Fatal(err)
		}
		lines = append(lines, line)
	}
	return lines
}

// TestASlowRequestIsLoggedOnce checks that the log line has the client's request id, the request id that the nodes use,
// and the breakdown of the time. The breakdown includes failed attempts and the time that the node reports for its
// backup.
func TestASlowRequestIsLoggedOnce(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	id := r.idLedBy(1, "s")
	for _, n := range r.nodes {
		n.SetHook(once(fake.Reject, func(*wire.Message) {}))
	}
	r.nodes[0].SetHook(nil)
	get := func() *http.Request { return httptest.NewRequest("GET", "/api/user/"+id, nil) }
	create := httptest.NewRequest("POST", "/api/user/", strings.NewReader(`{"id":"`+id+`","name":"n","email":"e","group":1}`))
	create.Header.Set("Content-Type", "application/json")
	if lines := logOf(t, r, time.Hour, get()); len(lines) > 0 {
		t.Errorf("a quick request is logged: %v", lines)
	}
	lines := logOf(t, r, 0, create)
	if len(lines) != 1 {
		t.Fatalf("expected one line, found %v", lines)
	}
	line := lines[0]
	spent, _ := line["spent"].(map[string]any)
	sum := 0.0
	for _, took := range spent {
		sum += took.(float64)
	}
	write, _ := line["write"].(string)
	if line["msg"] != "slow request" || line["request"] != "mine" || line["status"] != 201.0 || line["node"] != "db-1" ||
		line["trace"] != "0af7651916cd43dd8448eb211c80319c" || !strings.Contains(line["earlier"].(string), "leads the shard") ||
		uuid.Validate(write) != nil || spent["new_view"].(float64) <= 0 || sum != line["took"] {
		t.Errorf("found %v", line)
	}
	r.nodes[1].SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
		return fake.Reject, &wire.Message{Kind: wire.Outcome, Result: shard.Found, Touched: 1, Times: []uint64{1, 2, 3, 4}}
	})
	spent, _ = logOf(t, r, 0, get())[0]["spent"].(map[string]any)
	if spent["queue"] != 1000.0 || spent["read"] != 2000.0 || spent["backup"] != 3000.0 || spent["disk"] != 4000.0 {
		t.Errorf("found %v", spent)
	}
	if lines = logOf(t, r, 0, httptest.NewRequest("GET", "/api/user", nil)); len(lines) != 1 || lines[0]["took"] == nil {
		t.Fatalf("of a list found %v", lines)
	}
	if spent, _ = lines[0]["spent"].(map[string]any); spent["counts"] == nil || spent["pages"] == nil {
		t.Errorf("of a list found %v", spent)
	}
}

// TestAFailedRequestIsLoggedOnce checks that a failure is logged once, whatever the threshold for slow requests.
func TestAFailedRequestIsLoggedOnce(t *testing.T) {
	t.Parallel()
	var cases sync.WaitGroup
	defer cases.Wait()
	for _, slow := range []time.Duration{0, time.Hour} {
		runBeside(t, &cases, slow.String(), func(t *testing.T) {
			withEnoughTime(t, func(deadline time.Duration) error {
				r := newRig(t, deadline, 50*time.Millisecond)
				r.hookAll(staySilent)

				lines := logOf(t, r, slow, httptest.NewRequest("GET", "/api/user/x", nil))
				if len(lines) != 1 || lines[0]["msg"] != "request failed" || lines[0]["reason"] == nil {
					t.Fatalf("found %v", lines)
				}
				spent, _ := lines[0]["spent"].(map[string]any)
				if spent == nil || spent["silence"] != lines[0]["took"] {
					return fmt.Errorf("not all time was spent in waiting for the nodes: %v", lines)
				}
				return nil
			})
		})
	}
}
