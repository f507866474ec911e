package rest

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"

	"tandem/gateway/gatewaytest/fake"
	"tandem/gateway/metrics"
	"tandem/internal/host"
	"tandem/wire"
)

// TestAPageOfMoreThanWasCounted simulates users that are inserted between the count and the read of a page. The page
// must not skip any user, and the total must include the new ones.
func TestAPageOfMoreThanWasCounted(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/4)
	r.store.Fill(300)
	for _, n := range r.nodes {
		n.SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
			if m.Kind != wire.Count {
				return fake.Respond, nil
			}
			a := r.store.Respond(n.Name, m)
			for i := range a.Counts {
				a.Counts[i].Users -= 3 // as if three users were inserted after the count
			}
			return fake.Reject, a
		})
	}
	ids, links, got := r.page("/api/user?offset=0&limit=1000")
	if want := r.everyone(); len(ids) != len(want) || got.Header.Get("X-Total-Count") != "300" || links["next"] != "" {
		t.Errorf("%d of %d users, %v", len(ids), len(want), got.Header)
	}
	if ids, _, _ = r.page("/api/user?offset=0&limit=100"); fmt.Sprint(ids) != fmt.Sprint(r.everyone()[:100]) {
		t.Errorf("a page within: %d users", len(ids))
	}
}

// metric returns the value on the line of /metrics with the given prefix.
func (r *rig) metric(line string) float64 {
	r.T.Helper()
	_, text, _ := strings.Cut("\n"+r.Do("GET", "/metrics", "").Body, "\n"+line)
	value, _, _ := strings.Cut(text, "\n")
	n, err := strconv.ParseFloat(value, 64)
	if err != nil {
		r.T.Fatalf("%s: %v", line, err)
	}
	return n
}

// fillLong stores users with long names.
func (r *rig) fillLong(users, bytes int) {
	r.store.Fill(users)
	r.store.Mutex.Lock()
	defer r.store.Mutex.Unlock()
	for id, u := range r.store.Users {
		u.Name = strings.Repeat("n", bytes)
		r.store.Users[id] = u
	}
	r.store.MaxPage, r.store.Order = 1, nil
}

// TestASlowReaderIsCutOff checks that a client that does not read a list is disconnected, and its reservation released.
func TestASlowReaderIsCutOff(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/4)
	r.fillLong(50, 400<<10) // 20 MB in total, more than the socket buffers hold
	r.service.Config.SlowKB = 1024

	// On a busy machine, a reservation can come and go between two samples. Then another client tries.
	long, held := `tandem_unread_bytes{size="long"} `, 0.0
	for cutOff := 0.0; held == 0 && cutOff < 5; cutOff++ {
		conn, err := net.Dial("tcp", strings.TrimPrefix(r.URL, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_ = conn.(*net.TCPConn).SetReadBuffer(4096)
		fmt.Fprintf(conn, "GET /api/user?limit=1000 HTTP/1.1\r\nHost: x\r\n\r\n")
		for r.metric("tandem_slow_clients_total ") == cutOff {
			held = max(held, r.metric(long))
			time.Sleep(time.Millisecond)
		}
	}
	if held < 20e6 || held > float64(longBudgetBytes(r.service.Config)) {
		t.Errorf("%v bytes were held", held)
	}
	for r.metric(long) > 0 {
		time.Sleep(time.Millisecond)
	}
}

// TestABudgetForLongLists checks that when the budget is exhausted, long lists get 503 and small ones are still served.
func TestABudgetForLongLists(t *testing.T) {
	t.Parallel()
	r := newRig(t, brief, ample)
	r.service.Config.Patience, r.service.Config.ListPatience = ample, ample // the wait for a buffer gets none of it
	r.fillLong(50, 10<<10)
	others, refused := reserve(r.service, longBudgetBytes(r.service.Config), host.Clock()+int64(ample))
	if refused != nil {
		t.Fatal(refused)
	}

	if err := mentions(r.Must(503, "GET", "/api/user?limit=1000", ""), "--buffered-mb"); err != nil {
		t.Fatal(err)
	}
	r.mustShow("tandem_lists_crowded_total 1")

	r.Must(200, "GET", "/api/user?limit=2", "")
	release(others)
	r.Must(200, "GET", "/api/user?limit=1000", "")
}

// TestBufferBudget checks that reservations are granted in order, that one which times out holds no space and lets the
// next one pass, and that all space comes back.
func TestBufferBudget(t *testing.T) {
	t.Parallel()
	service := &Service{Config: Config{UnreadMB: 24}, Metrics: metrics.New()}
	budget := newBufferBudget(service.Metrics, "small", 10)
	service.smallBuffers = budget
	used := func() float64 {
		var m dto.Metric
		_ = budget.used.Write(&m)
		return m.Gauge.GetValue()
	}

	first, _ := reserve(service, 6, host.Clock()+int64(ample))
	timeout := host.Clock() + int64(time.Second)
	refusal := make(chan *response, 1)
	go func() {
		_, refused := reserve(service, 6, timeout)
		refusal <- refused
	}()
	fake.Eventually(func() bool { return !budget.space.TryAcquire(0) || len(refusal) > 0 }) // the second one waits

	third, _ := reserve(service, 4, host.Clock()+int64(ample))
	if host.Clock() < timeout {
		t.Error("a reservation overtook an earlier one")
	}
	if refused := <-refusal; refused == nil || third == nil || used() != 10 {
		t.Fatalf("got refusal %+v, reservation %+v and %v bytes in use; want both, and 10", refused, third, used())
	}

	release(first)
	release(third)
	if used() != 0 || !budget.space.TryAcquire(10) {
		t.Errorf("%v bytes are still in use", used())
	}
}

// TestAPageThatIsTooLong checks that a page larger than the whole budget gets a permanent error.
func TestAPageThatIsTooLong(t *testing.T) {
	service := &Service{Config: Config{UnreadMB: 24}}
	_, refused := reserve(service, 19<<20, host.Clock()+int64(ample))
	if refused == nil {
		t.Fatal("the page was accepted")
	}

	got := httptest.NewRecorder()
	writeResponse(got, httptest.NewRequest("GET", "/", nil), "id", refused)
	if got.Code != http.StatusBadRequest || !json.Valid(got.Body.Bytes()) ||
		!strings.Contains(got.Body.String(), "use a smaller limit") {
		t.Errorf("%d %s", got.Code, got.Body)
	}
}

func TestFailedPreconditionReleasesReservation(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.store.Fill(10)
	r.Must(412, "GET", "/api/user", "", "If-Match", `"9-9"`)

	if !fake.Eventually(func() bool { return r.metric(`tandem_unread_bytes{size="small"} `) == 0 }) {
		t.Fatal("the list's reservation was not released")
	}
}

func TestALatePageDoesNotBlameSlowClients(t *testing.T) {
	service := &Service{}
	service.Config.UnreadMB = 256

	if _, failed := reserve(service, 1<<20, 1); failed == nil || !strings.Contains(failed.detail, "deadline") {
		t.Errorf("got %+v, want a problem that names the deadline", failed)
	}
}
