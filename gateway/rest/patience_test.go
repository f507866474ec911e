package rest

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/semaphore"

	"tandem/gateway/admission"
	"tandem/gateway/gatewaytest"
	"tandem/gateway/gatewaytest/fake"
	"tandem/gateway/metrics"
	"tandem/internal/host"
	"tandem/shard/admit"
	"tandem/wire"
	"tandem/wire/api"
)

// stall is how long slow nodes take, which is several times the budget of a patient rig.
const stall, shortBudget = 100 * time.Millisecond, 20 * time.Millisecond

// newPatientRig returns a rig like a gateway without --deadline, whose patience no test uses up.
func newPatientRig(t *testing.T, maxRequests int) *rig {
	const patience = time.Hour
	r := startRig(t, shortBudget, shortBudget/2, ample, false, maxRequests)
	r.service.Config.Patience, r.service.Config.ListPatience = patience, patience
	c := &r.service.Router.Config
	c.Deadline, c.Patience, c.MaxTry = shortBudget+patience, patience, time.Second

	return r
}

func (r *rig) hookAll(h fake.Hook) {
	for _, n := range r.nodes {
		n.SetHook(h)
	}
}

func respondSlowly(*wire.Message) (fake.Action, *wire.Message) {
	time.Sleep(stall)
	return fake.Respond, nil
}

func staySilent(*wire.Message) (fake.Action, *wire.Message) { return fake.Silent, nil }

func lackLease(*wire.Message) (fake.Action, *wire.Message) {
	return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.Unavailable, Text: "no lease"}
}

func TestSlowNodesFailNoRequest(t *testing.T) {
	t.Parallel()
	const path, line = "/api/user/13AE742", `{"op":"update","user":{"id":"13AE742","group":8}}`
	r := newPatientRig(t, 0)
	r.hookAll(respondSlowly)

	r.Must(201, "POST", "/api/user", ada)
	r.Must(409, "POST", "/api/user", ada)
	for _, read := range []string{path, "/api/user?id=13AE742&id=b", "/api/user", "/api/user/count"} {
		r.Must(200, "GET", read, "")
	}
	if got := r.Must(200, "POST", "/api/user/batch", line, "Content-Type", api.NDJSON); !strings.Contains(got.Body, `"status":200`) {
		t.Errorf("got %s", got.Body)
	}
}

func TestAnOverloadedGatewayHasNoPatience(t *testing.T) {
	t.Parallel()
	r := newPatientRig(t, 2)
	defer r.occupy(admit.Batch, 0)()
	queued := admit.Ticket{Class: admit.Batch, Cost: 1, Deadline: host.Clock() + int64(time.Hour)}
	go admission.Enter(r.service.Gate, &admission.Pass{}, queued, new(http.Request).WithContext(t.Context()))
	r.awaitGate("a backlog", func(g admit.Gate) bool { return g.Queued[admit.Batch] == 1 })
	r.hookAll(lackLease)

	r.Must(503, "POST", "/api/user", ada)
	for _, read := range []string{"/api/user/a", "/api/user?id=a&id=b", "/api/user", "/api/user/count"} {
		r.Must(503, "GET", read, "")
	}
}

func TestPatienceWeakensNoPromiseAboutRetries(t *testing.T) {
	const patience = 5 * time.Second
	keyed := http.Header{"Idempotency-Key": {"k"}}

	for name, c := range map[string]struct {
		call call
		want time.Duration
	}{
		"no key":            {call{req: &http.Request{Method: "PUT"}}, patience},
		"a key and a stamp": {call{req: &http.Request{Method: "PUT", Header: keyed}, expires: 1}, patience},
		"only a key":        {call{req: &http.Request{Method: "PUT", Header: keyed}}, 0},
		"a read with a key": {call{req: &http.Request{Method: "GET", Header: keyed}}, patience},
		"after a bulk turn": {call{req: &http.Request{Method: "POST"}, yielded: 4 * time.Second}, time.Second},
	} {
		if got := time.Duration(patienceOf(patience, &c.call)); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestAPatientWriteEndsWithItsStampOrItsKey(t *testing.T) {
	t.Parallel()
	r := newPatientRig(t, 0)
	r.hookAll(lackLease)

	r.Must(503, "POST", "/api/user", ada, "Idempotency-Key", "k")
	if got := r.Do("POST", "/api/user", ada, api.StampHeader, foreignStamp(r, 7500*time.Millisecond)); got.Status < 400 {
		t.Errorf("got %+v", got)
	}
}

func TestAWriteStopsWhenItsClientHasLeft(t *testing.T) {
	t.Parallel()
	for _, way := range []string{"fast path", "net/http", "HTTP/2"} {
		for path, body := range map[string]string{"/api/user": ada, "/api/user/batch": `{"op":"delete","user":{"id":"a"}}`} {
			t.Run(way+path, func(t *testing.T) {
				t.Parallel()
				r := newPatientRig(t, 0)
				r.hookAll(lackLease)

				url, client := r.URL, &http.Client{Transport: &http.Transport{}}
				if way != "fast path" {
					server := httptest.NewUnstartedServer(Routes(r.service))
					server.EnableHTTP2 = way == "HTTP/2"
					server.StartTLS()
					defer server.Close()
					url, client = server.URL, server.Client()
				}

				ctx, leave := context.WithCancel(t.Context())
				request, _ := http.NewRequestWithContext(ctx, "POST", url+path, strings.NewReader(body))
				go func() {
					fake.Eventually(func() bool { return len(writesSeen(r)) > 0 })
					leave()
				}()
				if response, err := client.Do(request); err == nil {
					t.Fatalf("got %s before the client left", response.Status)
				}

				r.awaitGate("the write ends", func(g admit.Gate) bool { return g.InFlight == 0 })
			})
		}
	}
}

func TestABatchWaitsForASlotOnlyWithPatience(t *testing.T) {
	for patience, want := range map[time.Duration]bool{0: false, time.Hour: true} {
		gate := admission.NewGate(admission.Config{Deadline: ample}, metrics.New())
		service := &Service{Config: Config{Patience: patience}, Gate: gate, batches: semaphore.NewWeighted(1),
			waitingBatches: semaphore.NewWeighted(1)}
		service.batches.TryAcquire(1)
		time.AfterFunc(shortBudget, func() {
			if want {
				service.batches.Release(1)
			}
		})

		if got := takeBatchSlots(service, &call{req: &http.Request{}}, 1); got != want {
			t.Errorf("with a patience of %v: got a slot: %v", patience, got)
		}
	}
}

func TestSmallBatchesForAHungShardLeaveSlotsForOthers(t *testing.T) {
	t.Parallel()
	const waiting = 2 * maxBatches
	r := newPatientRig(t, 0)
	r.hookAll(func(m *wire.Message) (fake.Action, *wire.Message) {
		if m.Record.ID == "hung" {
			return lackLease(m)
		}
		return fake.Respond, nil
	})

	for range waiting {
		body := strings.NewReader(`{"op":"delete","user":{"id":"hung"}}`)
		request := httptest.NewRequestWithContext(t.Context(), "POST", "/api/user/batch", body)
		go Routes(r.service).ServeHTTP(httptest.NewRecorder(), request)
	}
	r.awaitGate("the batches wait for their shard", func(g admit.Gate) bool { return g.InFlight == waiting })

	r.Must(200, "POST", "/api/user/batch", deleteLine)
}

func TestALargeBatchTakesTheSlotsOfAFullOne(t *testing.T) {
	for _, length := range []int64{-1, int64(maxLines * minLineBytes), api.MaxBatchBytes} {
		if got := slotsFor(length); got != batchSlots/maxBatches {
			t.Errorf("a body of %d bytes takes %d of %d slots", length, got, batchSlots)
		}
	}
}

func TestAGatewayThatHasJustStartedWaitsForTheNodes(t *testing.T) {
	t.Parallel()
	r := newPatientRig(t, 0)
	for _, path := range []string{"/api/user/changes?follow=false", "/admin/private", "/api/user/count"} {
		fresh := r.another(r.service.Router.Config, r.service.Router.Members)
		gatewaytest.Client{T: t, Handler: Routes(fresh.service)}.Must(200, "GET", path, "")
	}
}
