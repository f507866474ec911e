package rest

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"tandem/gateway/forward"
	"tandem/gateway/gatewaytest/fake"
	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/api"
	"tandem/wire/certs"
)

const (
	staleAda         = `{"id":"13AE742","name":"Stale","email":"","group":0}` + "\n"
	staleAdaWithMeta = `{"id":"13AE742","name":"Stale","email":"","group":0,"meta":{"etag":"\"1-99\""}}` + "\n"
	fromAggregator   = "aggregator-0" + api.MayBeStale
)

// mockReply is how a mock aggregator responds to reads. The mock's health probes always succeed, so the gateway always
// resumes sending it reads after a failure.
type mockReply struct {
	status int
	header http.Header // overrides the headers of a correct response
	delay  time.Duration
	asked  chan struct{}
}

// aggregatorRig is a gateway with one mock aggregator, and the user ada in its shard.
type aggregatorRig struct {
	*rig
	reply atomic.Pointer[mockReply]
}

func newAggregatorRig(t *testing.T, deadline time.Duration) *aggregatorRig {
	r := &aggregatorRig{rig: startRig(t, deadline, 50*time.Millisecond, ample, true, 0)}
	cluster := uuid.New()

	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		w.Header().Set(api.PartitionHeader, "0/1")
		w.Header().Set(api.IncarnationHeader, cluster.String())
		if request.URL.Path == "/readyz" {
			return
		}

		reply := r.reply.Load()
		select {
		case reply.asked <- struct{}{}:
		default:
		}
		select {
		case <-time.After(reply.delay):
		case <-t.Context().Done():
		}

		maps.Copy(w.Header(), reply.header)
		w.Header().Set("Etag", `"1-99"`)
		w.WriteHeader(reply.status)
		fmt.Fprint(w, map[string]string{"": staleAda, "include=meta": staleAdaWithMeta}[request.URL.RawQuery])
	}))

	// The mock is never closed. A pool probes forever, and would reach the next test's server that got this port.
	r.service.Aggregators = forward.Start([]string{mock.Listener.Addr().String()}, func() [16]byte { return cluster },
		certs.Source{}, r.service.Metrics.Registry, r.service.Log)

	return r
}

// set changes the mock's reply, and returns a channel that receives when a read arrives.
func (r *aggregatorRig) set(reply mockReply) chan struct{} {
	reply.asked = make(chan struct{}, 1)
	r.reply.Store(&reply)

	return reply.asked
}

// awaitAggregator repeats a read until the aggregator serves it. On a busy machine, the first reads may go to the
// shard.
func (r *aggregatorRig) awaitAggregator(status int, headers ...string) string {
	r.T.Helper()
	for end := time.Now().Add(fake.MaxWait); time.Now().Before(end); time.Sleep(time.Millisecond) {
		got := r.Do("GET", "/api/user/13AE742", "", headers...)
		if got.Header.Get(api.ReadFromHeader) != fromAggregator {
			continue
		}
		if want := r.reply.Load().header.Get(api.DisconnectedHeader); got.Header.Get(api.DisconnectedHeader) != want {
			r.T.Fatalf("got the headers %v, want %s: %q", got.Header, api.DisconnectedHeader, want)
		}
		if got.Status != status {
			r.T.Fatalf("with %v: got status %d, want %d", headers, got.Status, status)
		}
		return got.Body
	}
	r.T.Fatal("no read was served by the aggregator")

	return ""
}

// announcePrivate has a node send the private attributes, and waits until the gateway has them.
func (r *aggregatorRig) announcePrivate(keys string) {
	r.T.Helper()
	r.nodes[0].Send(&wire.Message{Kind: wire.Private, Revision: 1, Text: keys})
	if !fake.Eventually(func() bool { return r.service.Router.Views.Load().Private.Revision == 1 }) {
		r.T.Fatal("the private attributes have not arrived")
	}
}

// endLease silences the nodes, and waits until not even a delayed pong can give the gateway a lease.
func (r *aggregatorRig) endLease() {
	for _, node := range r.nodes {
		node.SetDeaf(true)
	}
	time.Sleep(shard.PrivateLease)
}

func TestReadsGoToTheAggregatorUnlessTheClientForbidsIt(t *testing.T) {
	t.Parallel()
	r := newAggregatorRig(t, ample)
	r.Must(201, "POST", "/api/user", ada)

	r.set(mockReply{status: 200})
	if got := r.awaitAggregator(200); got != staleAda {
		t.Errorf("got %s, want the aggregator's user", got)
	}
	r.awaitAggregator(304, "If-None-Match", `"1-99"`)
	r.awaitAggregator(412, "If-Match", `"1-1"`)
	r.Must(422, "GET", "/api/user/a%20b", "")

	for _, header := range [][]string{{"Cache-Control", "no-cache"}, {"Cache-Control", "no-transform, Max-Age=0"},
		{"Pragma", "no-cache"}} {
		got := r.Must(200, "GET", "/api/user/13AE742", "", header...)
		if got.Body != ada+"\n" || got.Header.Get(api.ReadFromHeader) != api.ReadFromShard {
			t.Errorf("with %v: got %s from %q", header, got.Body, got.Header.Get(api.ReadFromHeader))
		}
	}

	r.set(mockReply{status: 404})
	r.awaitAggregator(404)
}

func TestMetaComesFromTheAggregatorOrElseTheShard(t *testing.T) {
	t.Parallel()
	r := newAggregatorRig(t, ample)
	fromShard := r.Must(201, "POST", "/api/user?include=meta", ada).Body

	for status, want := range map[int]string{200: staleAdaWithMeta, 503: fromShard} {
		r.set(mockReply{status: status})
		if !fake.Eventually(func() bool { return r.Must(200, "GET", "/api/user/13AE742?include=meta", "").Body == want }) {
			t.Errorf("with the status %d from the aggregator, no read returned %s", status, want)
		}
	}
}

func TestReadsFallBackToTheShard(t *testing.T) {
	t.Parallel()
	r := newAggregatorRig(t, ample)
	r.Must(201, "POST", "/api/user", ada)

	for name, reply := range map[string]mockReply{
		"copying":           {status: 503},
		"hung":              {status: 200, delay: time.Hour},
		"without a feed":    {status: 200, header: http.Header{api.DisconnectedHeader: {"true"}}},
		"another partition": {status: 404, header: http.Header{api.PartitionHeader: {"1/3"}}},
		"another cluster":   {status: 404, header: http.Header{api.IncarnationHeader: {uuid.NewString()}}},
		"another server":    {status: 404, header: http.Header{api.PartitionHeader: nil}},
	} {
		asked := r.set(reply)
		for end := time.Now().Add(fake.MaxWait); len(asked) == 0; time.Sleep(time.Millisecond) {
			got := r.Do("GET", "/api/user/13AE742", "")
			if got.Body != ada+"\n" || got.Header.Get(api.ReadFromHeader) != api.ReadFromShard || time.Now().After(end) {
				t.Fatalf("%s: got %s from %q", name, got.Body, got.Header.Get(api.ReadFromHeader))
			}
		}
	}
}

func TestLateOrDisconnectedAggregatorServesIfTheShardFails(t *testing.T) {
	t.Parallel()
	r := newAggregatorRig(t, 300*time.Millisecond)
	for _, node := range r.nodes {
		node.SetHook(func(*wire.Message) (fake.Action, *wire.Message) { return fake.Silent, nil })
	}

	r.set(mockReply{status: 200, delay: 60 * time.Millisecond})
	r.awaitAggregator(200)
	r.set(mockReply{status: 200, header: http.Header{api.DisconnectedHeader: {"true"}}})
	r.awaitAggregator(200)
}

func TestGatewayWithoutALeaseDistrustsItsAggregator(t *testing.T) {
	t.Parallel()
	for _, keys := range []string{"", "pin"} {
		r := newAggregatorRig(t, 300*time.Millisecond)
		r.announcePrivate(keys)
		r.set(mockReply{status: 200, header: http.Header{api.PrivateHeader: {keys}}})
		r.awaitAggregator(200)

		r.endLease()
		if keys == "" {
			r.awaitAggregator(200)
		} else {
			r.Must(503, "GET", "/api/user/13AE742", "")
		}
	}
}

func TestEarlyArrivalTimeDoesNotExtendTheLease(t *testing.T) {
	t.Parallel()
	r := newAggregatorRig(t, ample)
	r.announcePrivate("pin")
	r.set(mockReply{status: 200, header: http.Header{api.PrivateHeader: {"pin"}}})
	c := &call{req: &http.Request{}, pathID: "13AE742", start: host.Clock()}
	r.awaitAggregator(200)

	r.endLease()
	failedRead := func(*Service, *call) response { return problem(api.CodeUnavailable, "") }
	if got := preferAggregator(failedRead)(r.service, c); got.status != http.StatusServiceUnavailable {
		t.Errorf("got %d %s, want the shard's failure", got.status, got.body)
	}
}

func TestKeysThatArriveWithAFailedReadDiscardTheAggregatorsReply(t *testing.T) {
	t.Parallel()
	r := newAggregatorRig(t, ample)
	r.set(mockReply{status: 200})
	r.awaitAggregator(200)

	r.set(mockReply{status: 200, header: http.Header{api.DisconnectedHeader: {"true"}}})
	failedRead := func(*Service, *call) response {
		r.announcePrivate("pin")
		return problem(api.CodeUnavailable, "")
	}
	c := &call{req: &http.Request{}, pathID: "13AE742", start: host.Clock()}
	if got := preferAggregator(failedRead)(r.service, c); got.status != http.StatusServiceUnavailable {
		t.Errorf("got %d %s, want the shard's failure", got.status, got.body)
	}
}
