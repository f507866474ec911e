package rest

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tandem/gateway/gatewaytest"
	"tandem/gateway/gatewaytest/fake"
	"tandem/internal/host"
	"tandem/router"
	"tandem/shard"
	"tandem/shard/admit"
	"tandem/wire"
	"tandem/wire/api"
)

// writesSeen returns the writes that the nodes received.
func writesSeen(r *rig) []*wire.Message {
	all := []*wire.Message{}
	for _, n := range r.nodes {
		for _, m := range n.Requests() {
			if m.Kind == wire.Write {
				all = append(all, m)
			}
		}
	}
	return all
}

// once returns a hook that applies an action to the first write only.
func once(v fake.Action, applied func(m *wire.Message)) fake.Hook {
	var done atomic.Bool // atomic, because each connection calls the hook from its own goroutine
	return func(m *wire.Message) (fake.Action, *wire.Message) {
		if m.Kind != wire.Write || done.Swap(true) {
			return fake.Respond, nil
		}
		applied(m)
		return v, &wire.Message{Kind: wire.Error, Code: wire.NotLeader, Text: "db-9 leads the shard"}
	}
}

// TestRetryKeepsTheRequestID covers first attempts that were applied and ones that were not.
func TestRetryKeepsTheRequestID(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		what fake.Action
		done bool // the first attempt is applied, but its response is lost
	}{"broken": {fake.HangUp, false}, "broken when done": {fake.HangUp, true}, "silent": {fake.Silent, false},
		"silent when done": {fake.Silent, true}, "not leader": {fake.Reject, false}} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, ample, 200*time.Millisecond)
			id := r.idLedBy(1, "w")
			r.nodes[1].SetHook(once(c.what, func(m *wire.Message) {
				if c.done {
					r.store.Respond("db-1", m)
				}
			}))
			got := r.Must(201, "POST", "/api/user/", `{"id":"`+id+`","name":"n","email":"e","group":1}`)
			writes := writesSeen(r)
			if len(writes) < 2 || got.Header.Get("ETag") != `"1-1"` {
				t.Fatalf("%d writes, ETag %s", len(writes), got.Header.Get("ETag"))
			}
			for _, m := range writes {
				if m.Request != writes[0].Request || m.Request == (shard.RequestID{}) {
					t.Errorf("request ids %x and %x", writes[0].Request, m.Request)
				}
			}
		})
	}
}

// TestDeadlinesAreInTheClustersClock checks that each connection converts deadlines to the cluster's clock, and that
// a deadline is never later than the time at which the gateway abandons the attempt.
func TestDeadlinesAreInTheClustersClock(t *testing.T) {
	t.Parallel()
	connecting := host.Clock()
	r := newRig(t, ample, ample/4)
	before := host.Clock()
	r.Must(201, "POST", "/api/user/", ada)
	after := host.Clock()

	// The gateway may underestimate a node's clock by the round trip that has measured it.
	maxRoundTrip := after - connecting
	deadline := writesSeen(r)[0].Deadline - fake.ClockOffset
	if deadline > after+int64(ample/4) || deadline < before+int64(ample/4)-int64(time.Second)-maxRoundTrip {
		t.Errorf("the deadline is %v behind the request's begin", time.Duration(deadline-before))
	}
}

func TestPersistentRejectionIsReported(t *testing.T) {
	t.Parallel()
	var cases sync.WaitGroup
	defer cases.Wait()
	for code, text := range map[wire.Code]string{wire.Unavailable: "the backup db-0 cannot be reached",
		wire.Disk: "no space left on device", wire.Busy: "too many"} {
		runBeside(t, &cases, text, func(t *testing.T) {
			withEnoughTime(t, func(deadline time.Duration) error {
				r := newRig(t, deadline, deadline*2/5)
				r.nodes[2].SetHook(func(*wire.Message) (fake.Action, *wire.Message) {
					return fake.Reject, &wire.Message{Kind: wire.Error, Code: code, Text: text}
				})

				got := r.Must(503, "PUT", "/api/user/", `{"id":"`+r.idLedBy(2, "w")+`"}`)
				tries := len(writesSeen(r))
				if tries > int(200*deadline.Seconds()) {
					t.Errorf("code %d: %d tries within %v", code, tries, deadline)
				}
				if tries < 2 {
					return fmt.Errorf("code %d: only %d tries", code, tries)
				}
				return mentions(got, text, "db-2")
			})
		})
	}
}

func TestARequestThatANodeFindsInvalidIsAnInternalError(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.nodes[2].SetHook(func(*wire.Message) (fake.Action, *wire.Message) {
		return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.BadRequest, Text: "expected something else"}
	})
	if err := mentions(r.Must(500, "GET", "/api/user/"+r.idLedBy(2, "w"), ""), "expected something else"); err != nil {
		t.Error(err)
	}
}

func TestUncertainWriteIsReported(t *testing.T) {
	t.Parallel()
	withEnoughTime(t, func(deadline time.Duration) error {
		r := newRig(t, deadline, deadline/5)
		id := r.idLedBy(0, "w")
		r.nodes[0].SetHook(staySilent)

		got := r.mustTogether(503, "GET /api/user/"+id, "DELETE /api/user/"+id)
		read, write := got[0], got[1]
		if strings.Contains(read.Body, "may have been applied") {
			t.Errorf("a read: %s", read.Body)
		}
		return mentions(write, `"code":"uncertain"`, "may have been applied", "db-0", router.ErrDeadline.Error())
	})
}

func TestAWriteThatWasNeverSentIsNotUncertain(t *testing.T) {
	t.Parallel()
	withEnoughTime(t, func(deadline time.Duration) error {
		r := newRig(t, deadline, deadline/5)
		id := r.idLedBy(0, "w")
		s, _ := shard.ShardOf(r.service.Router.Layout, id)
		other := shard.InitialView(r.service.Router.Layout, s).Backup
		for _, i := range []int{0, other} {
			r.nodes[i].Stop()
			r.await(i, false)
		}

		got := r.Must(503, "DELETE", "/api/user/"+id, "")
		if strings.Contains(got.Body, "may have been applied") {
			t.Errorf("got %s", got.Body)
		}
		members := r.service.Router.Members
		if mentions(got, "db-0 ("+members[0].Address+")") != nil && mentions(got, members[other].Address) != nil {
			return fmt.Errorf("no replica is named: %s", got.Body)
		}
		return mentions(got, `"code":"unavailable"`, "connection refused")
	})
}

// TestLateResponseCounts uses a node that responds after the attempt's timeout, but within the deadline.
func TestLateResponseCounts(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, 20*time.Millisecond)
	r.store.Fill(50)
	slow := func(*wire.Message) (fake.Action, *wire.Message) {
		time.Sleep(60 * time.Millisecond)
		return fake.Respond, nil
	}
	for _, n := range r.nodes {
		n.SetHook(slow)
	}
	r.Must(200, "GET", "/api/user/u7", "")
	r.Must(200, "PUT", "/api/user/", `{"id":"u7","group":1}`)
}

// TestADeadNodeBlocksNobody covers both a stopped node and one that accepts connections but never responds.
func TestADeadNodeBlocksNobody(t *testing.T) {
	t.Parallel()
	const stuck = 64
	hasty := newRig(t, brief, 50*time.Millisecond)
	r := hasty.unhurried()
	dead, well := r.idLedBy(0, "d"), r.idLedBy(1, "w")

	r.nodes[0].SetHook(staySilent)
	ended, direct := make(chan int, stuck), r.direct()
	for range stuck {
		go func() { ended <- direct.Do("GET", "/api/user/"+dead, "").Status }()
	}
	r.awaitGate("the reads are stuck", func(g admit.Gate) bool { return g.InFlight+g.Queued[admit.Read] == stuck })
	r.Must(201, "POST", "/api/user/", put(well))
	for range 20 {
		r.Must(200, "GET", "/api/user/"+well, "")
	}
	hasty.Must(503, "GET", "/api/user/"+dead, "")

	address := r.nodes[0].Listener.Addr().String()
	r.nodes[0].Stop()
	r.await(0, false)
	r.Must(200, "GET", "/api/user/"+well, "")
	hasty.Must(503, "GET", "/api/user/"+dead, "")

	r.nodes[0].SetHook(nil)
	r.nodes[0].Listen(t, address) // the gateway must notice the restart by itself
	r.await(0, true)
	r.Must(404, "GET", "/api/user/"+dead, "")
	for range stuck {
		if status := <-ended; status != 404 && status != 503 { // 503 if the node was gone for long
			t.Errorf("got %d for the dead node's user", status)
		}
	}
}

func TestHealth(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	if got := r.Must(200, "GET", "/healthz", ""); !strings.Contains(got.Body, "db-2") ||
		!strings.Contains(got.Body, `"shards_without_leader":0`) {
		t.Errorf("%s", got.Body)
	}
	r.nodes[2].Stop()
	r.await(2, false)
	if got := r.Do("GET", "/healthz", ""); got.Status != 503 || !strings.Contains(got.Body, `"shards_without_leader":8`) {
		t.Errorf("a leader is gone: %d %s", got.Status, got.Body)
	}
	r.store.SetViews(fake.Without(2))
	r.nodes[0].SendViews(r.store.Current())
	r.awaitViews()
	r.Must(200, "GET", "/healthz", "")
	for i, n := range r.nodes {
		n.Stop()
		r.await(i, false)
	}
	got := r.Do("GET", "/healthz", "")
	if got.Status != 503 || !strings.Contains(got.Body, "db-2") || got.Header.Get("X-Request-Id") == "" {
		t.Errorf("%d %s %v", got.Status, got.Body, got.Header)
	}
}

// TestRejectedHandshakeIsReported checks that the node and its reason are reported.
func TestRejectedHandshakeIsReported(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	members := slices.Clone(r.service.Router.Members)
	members[1].Address, members[2].Address = members[2].Address, members[1].Address // a wrong --nodes
	service := r.another(r.service.Router.Config, members).service
	var s api.NodeHealth
	refused := fake.Eventually(func() bool {
		s = gatewaytest.LinkState(service.Router.Views.Load().Nodes[1].Links[0])
		return s.Up || strings.Contains(s.Reason, "found the node db-2")
	})
	if !refused || s.Up {
		t.Fatalf("%+v", s)
	}
}

func TestMetrics(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.Must(404, "GET", "/api/user/nobody", "")
	r.mustShow(`tandem_requests_total{operation="get",status="404"} 1`, // which is the last to count the request
		`tandem_links_up{node="db-0"} 2`, `tandem_links_up{node="db-1"} 2`, `tandem_links_up{node="db-2"} 2`)

	body := r.Must(200, "GET", "/metrics", "").Body
	for _, want := range []string{`tandem_nodes_touched_count{operation="get"} 1`, `tandem_retries_total{reason="silence"} 0`,
		`tandem_tries_bucket{le="1"} 1`, `tandem_view_changes_total{reason="takeover"} 0`, `tandem_build_info{`,
		`tandem_request_seconds_count{operation="get"`} {
		if !strings.Contains(body, want) {
			t.Errorf("no %s", want)
		}
	}
}

func TestUncertaintyNote(t *testing.T) {
	for attempts, want := range map[int]string{
		0: "db-1 is silent",
		1: "db-1 is silent; the write may have been applied or may still be applied later",
		3: "db-1 is silent; after 3 attempts, the write may have been applied or may still be applied later",
	} {
		var op router.Operation
		op.Outcome = router.Outcome{UncertainAttempts: attempts, Err: errors.New("db-1 is silent")}
		resp := outcomeResponse("x", &op, http.StatusOK, api.Include{}, nil)

		got := httptest.NewRecorder()
		writeResponse(got, httptest.NewRequest("GET", "/", nil), "id", &resp)
		if !strings.Contains(got.Body.String(), `"detail":"`+want+`"`) || got.Code != http.StatusServiceUnavailable {
			t.Errorf("expected %s, found %d %s", want, got.Code, got.Body)
		}
	}
}

// TestUnresponsiveNodeIsRedialled checks that its connections are closed, and reopened once it recovers.
func TestUnresponsiveNodeIsRedialled(t *testing.T) {
	t.Parallel()
	r := newRigWithNodeTimeout(t, ample, 50*time.Millisecond, 80*time.Millisecond)
	r.nodes[1].SetDeaf(true)
	r.await(1, false)
	r.nodes[1].SetDeaf(false)
	r.await(1, true)
	r.Must(404, "GET", "/api/user/"+r.idLedBy(1, "x"), "")
}
