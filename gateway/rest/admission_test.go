package rest

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"tandem/gateway/admission"
	"tandem/gateway/gatewaytest/fake"
	"tandem/internal/host"
	"tandem/router"
	"tandem/shard"
	"tandem/shard/admit"
	"tandem/wire"
)

const smallUser = `{"name":"a","email":"a","group":1}`

var largeBody = `{"name":"` + strings.Repeat("a", 15<<10) + `","email":"a","group":1}`

// occupy starts work of a class until the gate has no room for more at the given nodes, or at all nodes if none are
// given. Calling free finishes that work.
func (r *rig) occupy(class admit.Class, nodes ...int) (free func()) {
	if nodes == nil {
		nodes = []int{0, 1, 2}
	}

	cost := 1
	if class == admit.Large {
		cost = admission.LargeUserBytes
	}

	var passes []admission.Pass
	// A model of the gate says how much fits, because a rejection by the real one would show in the metrics.
	actual := admission.Snapshot(r.service.Gate)
	model := admit.New(actual.Limits)
	model.InFlight = actual.InFlight
	for _, node := range nodes {
		t := admit.Ticket{Class: class, Node: node, Cost: cost, Deadline: host.Clock() + int64(time.Hour)}
		for verdict := admit.Start; verdict == admit.Start; {
			if model, verdict, _ = admit.Arrive(model, t, host.Clock()); verdict == admit.Start {
				var pass admission.Pass
				admission.Enter(r.service.Gate, &pass, t, &http.Request{})
				passes = append(passes, pass)
			}
		}
	}

	return func() {
		for i := range passes {
			admission.Leave(r.service.Gate, &passes[i])
		}
	}
}

// newRigWithOneSlot returns a rig with --max-requests=1.
func newRigWithOneSlot(t *testing.T, deadline time.Duration) *rig {
	return startRig(t, deadline, ample, ample, false, 1)
}

func (r *rig) awaitGate(what string, holds func(admit.Gate) bool) {
	r.T.Helper()
	if !fake.Eventually(func() bool { return holds(admission.Snapshot(r.service.Gate)) }) {
		r.T.Fatalf("waited in vain until %s", what)
	}
}

// post creates a user in the background. The returned channel receives the response status.
func (r *rig) post(ctx context.Context, body io.Reader) <-chan int {
	status := make(chan int, 1)
	go func() {
		recorder := httptest.NewRecorder()
		Routes(r.service).ServeHTTP(recorder, httptest.NewRequestWithContext(ctx, "POST", "/api/user", body))
		status <- recorder.Code
	}()

	return status
}

// idAt returns a user id whose shard is led by the given node.
func (r *rig) idAt(node int) string {
	for i := 0; ; i++ {
		id := fmt.Sprint("u", i)
		if s, _ := shard.ShardOf(r.service.Router.Layout, id); router.CurrentViews(r.service.Router.Views).Views[s].Leader == node {
			return id
		}
	}
}

func TestARequestBeyondTheLimitWaitsForItsTurn(t *testing.T) {
	t.Parallel()
	r := newRigWithOneSlot(t, ample)
	free := r.occupy(admit.Read)

	status := r.post(t.Context(), strings.NewReader(smallUser))
	r.awaitGate("the write waits", func(g admit.Gate) bool { return g.Queued[admit.Write] == 1 })
	r.Must(200, "GET", "/readyz", "")
	r.mustShow(`tandem_admission_queued{class="write"} 1`, "tandem_admission_in_flight 1")

	free()
	if got := <-status; got != 201 {
		t.Errorf("status %d", got)
	}
	r.mustShow(`tandem_admission_wait_seconds_count{class="write"} 1`, "tandem_admission_in_flight 0")
}

func TestExpiredRequestIsNotStarted(t *testing.T) {
	t.Parallel()
	r := newRigWithOneSlot(t, 40*time.Millisecond)
	r.occupy(admit.Read)

	requests := [][3]string{{"GET", "/count"}, {"GET", ""}, {"GET", "?id=a"}, {"GET", "/a"}, {"DELETE", "/a"},
		{"POST", "", smallUser}, {"PUT", "", ada}}
	for _, q := range requests {
		got := r.Must(503, q[0], "/api/user"+q[1], q[2])
		if !strings.Contains(got.Body, "was not executed") || !hasCode(got.Body, "overloaded") || got.Header.Get("Retry-After") == "" {
			t.Errorf("%v: %+v", q, got)
		}
	}

	r.mustShow(fmt.Sprint(`tandem_limited_total{limit="active"} `, len(requests)))
	for _, n := range r.nodes {
		if saw := n.Requests(); len(saw) > 0 {
			t.Errorf("%s was asked %+v", n.Name, saw)
		}
	}
}

func TestStuckNodesLeaveRoomForTheOthers(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	for _, class := range []admit.Class{admit.Read, admit.Write, admit.Large, admit.Lines} {
		r.occupy(class, 0, 1)
	}

	user := fmt.Sprintf(`{"id":%q,%s`, r.idAt(2), largeBody[1:])
	r.Must(201, "POST", "/api/user", user)
	r.Must(200, "GET", "/api/user/"+r.idAt(2), "")
	r.Must(204, "DELETE", "/api/user/"+r.idAt(2), "")
	if got := r.batch(`{"op":"create","user":` + user + `}`); got[0].Status != 201 {
		t.Errorf("%+v", got)
	}
}

func TestSlowUploadsTakeNoSlot(t *testing.T) {
	t.Parallel()
	r := newRigWithOneSlot(t, ample)

	body, client := io.Pipe()
	status := r.post(t.Context(), body)
	if _, err := io.WriteString(client, smallUser[:10]); err != nil { // returns once the handler reads the body
		t.Fatal(err)
	}
	r.Must(200, "GET", "/api/user/count", "")

	_, _ = io.WriteString(client, smallUser[10:])
	client.Close()
	if got := <-status; got != 201 {
		t.Errorf("status %d", got)
	}
}

func TestSmallUsersPassLargeOnes(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	free := r.occupy(admit.Large)

	status := r.post(t.Context(), strings.NewReader(largeBody))
	r.awaitGate("the large user waits", func(g admit.Gate) bool { return g.Queued[admit.Large] == 1 })
	r.Must(201, "POST", "/api/user", smallUser)

	free()
	if got := <-status; got != 201 {
		t.Errorf("status %d", got)
	}
}

func TestDisconnectedClientLeavesTheQueue(t *testing.T) {
	t.Parallel()
	r := newRig(t, time.Hour, ample)
	r.occupy(admit.Large)

	client, disconnect := context.WithCancel(t.Context())
	status := r.post(client, strings.NewReader(largeBody))
	r.awaitGate("the large user waits", func(g admit.Gate) bool { return g.Queued[admit.Large] == 1 })

	disconnect()
	if got := <-status; got != 503 {
		t.Errorf("status %d", got)
	}
	r.mustShow(`tandem_admission_queued{class="large"} 0`, `tandem_requests_total{operation="create",status="499"} 1`,
		`tandem_admission_rejected_total{class="large",reason="expired"} 0`)
}

// The rejection of a retry that immediately follows another rejection is delayed until the gateway has spare capacity,
// even during a graceful shutdown.
func TestAnImmediateRetryIsHeld(t *testing.T) {
	t.Parallel()
	for _, stops := range []bool{false, true} {
		const deadline = time.Second
		r := newRig(t, deadline, ample)
		if stops {
			close(r.service.Draining)
		}

		overdue := admitted(func(w *Service, c *call) response {
			c.start = host.Clock() - int64(deadline)
			c.peer.RejectedAt = min(c.peer.RejectedAt, c.start) // as if it arrived right after the rejection
			return getUser(w, c)
		})
		request := httptest.NewRequest("GET", "/api/user/a", nil)
		peer := &admission.Peer{}

		for _, want := range []admit.Decision{admit.Late, admit.Hold} {
			c := &call{req: request, pathID: "a", workspace: &workspace{peer: peer}}
			began := time.Now()
			if a := overdue(r.service, c); a.status != 503 || c.pass.Decision != want {
				t.Errorf("status %d, verdict %d, expected %d", a.status, c.pass.Decision, want)
			}
			if want == admit.Hold && time.Since(began) < admit.ReleaseEvery {
				t.Error("it was not held")
			}
		}
		r.mustShow("tandem_admission_held 0", `tandem_admission_rejected_total{class="read",reason="held"} 1`)
	}
}

// A request that has used up its deadline before the gateway accepted its connection is not started.
func TestTimeInTheSocketCounts(t *testing.T) {
	t.Parallel()
	const deadline = 50 * time.Millisecond
	r := newRig(t, deadline, ample)
	server := httptest.NewUnstartedServer(Routes(r.service))

	conn, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, _ = io.WriteString(conn, "DELETE /api/user/a HTTP/1.1\r\nHost: x\r\n\r\n")
	time.Sleep(2 * deadline)

	stopping := make(chan struct{})
	server.Listener = frontUnlessByLibrary(t, server.Config.Handler, admission.Listener{Listener: server.Listener}, stopping)
	server.Start()
	defer server.Close()
	defer close(stopping)

	got, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil || got.StatusCode != 503 {
		t.Fatal(got, err)
	}
	r.mustShow(`tandem_admission_rejected_total{class="write",reason="late"} 1`)
}

// Once the retry budget is exhausted, a slow write is not retried, but a write whose connection breaks still is.
func TestTheRetryBudgetSparesFailover(t *testing.T) {
	t.Parallel()
	r := newRigWithNodeTimeout(t, ample, time.Millisecond, ample)
	for admission.AllowRetry(r.service.Gate) {
	}

	arrived := make(chan struct{}, 4)
	r.nodes[0].SetHook(func(*wire.Message) (fake.Action, *wire.Message) {
		arrived <- struct{}{}
		return fake.Silent, nil
	})
	status := r.post(t.Context(), strings.NewReader(fmt.Sprintf(`{"id":%q,%s`, r.idAt(0), smallUser[1:])))

	<-arrived
	time.Sleep(50 * time.Millisecond)
	r.mustShow(`tandem_retries_total{reason="silence"} 0`)

	r.store.SetViews(fake.Without(0)) // without notifying the gateway
	r.nodes[0].Stop()
	if got := <-status; got != 201 {
		t.Errorf("status %d", got)
	}
}
