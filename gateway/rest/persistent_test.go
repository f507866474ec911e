package rest

import (
	"slices"
	"strings"
	"testing"

	"tandem/gateway/gatewaytest"
	"tandem/gateway/gatewaytest/fake"
	"tandem/router"
	"tandem/wire"
)

// TestHopelessRequestsFailFast checks that a request fails long before its deadline, with a reason, if both replicas
// have long been unreachable or unable to serve. A get or a write tries each replica only once. A count or a list takes
// a few more queries, because it retries with smaller groups of shards.
func TestHopelessRequestsFailFast(t *testing.T) {
	t.Parallel()
	stuckHere := func(*wire.Message) (fake.Action, *wire.Message) {
		return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.Stuck, Text: "no lease from db-9"}
	}
	for name, away := range map[string]bool{"both stuck": false, "one stuck, one away": true} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, ample, ample)
			id := r.idLedBy(1, "h")
			leader, backup := r.replicas(id)
			leader.SetHook(stuckHere)
			backup.SetHook(stuckHere)
			if away {
				backup.Stop()
				r.awaitUnreachable(2)
			}
			for _, ask := range [][]string{{"GET", "/api/user/" + id, ""}, {"PUT", "/api/user/", put(id)},
				{"DELETE", "/api/user/" + id, ""}, {"GET", "/api/user/count", ""},
				{"GET", "/api/user?offset=0&limit=5", ""}} {
				asked := len(leader.Requests())
				got := r.Must(503, ask[0], ask[1], ask[2])
				if !strings.Contains(got.Body, "no lease from db-9") && !strings.Contains(got.Body, "db-2") {
					t.Errorf("%v: no reason: %s", ask, got.Body)
				}
				if strings.Contains(got.Body, router.ErrDeadline.Error()) || !strings.Contains(got.Body, router.ErrUnavailable.Error()) {
					t.Errorf("%v: the deadline is far: %s", ask, got.Body)
				}
				most := 2
				if ask[0] == "GET" && !strings.Contains(ask[1], id) {
					most = 8
				}
				if n := len(leader.Requests()) - asked; n > most {
					t.Errorf("%v: the leader was asked %d times", ask, n)
				}
			}
		})
	}
}

// awaitUnreachable polls until a node has been disconnected for long enough that requests stop waiting for it.
func (r *rig) awaitUnreachable(node int) {
	r.T.Helper()
	var reasons []string
	reached := fake.Eventually(func() bool {
		reasons = nil
		for _, link := range r.service.Router.Views.Load().Nodes[node].Links {
			reasons = append(reasons, gatewaytest.LinkState(link).Reason)
		}
		return !slices.ContainsFunc(reasons, func(s string) bool { return !strings.Contains(s, router.UnreachableText) })
	})
	if !reached {
		r.T.Fatalf("node %d is not given up: %q", node, reasons)
	}
}
