package rest

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"tandem/gateway/gatewaytest/fake"
	"tandem/shard"
	"tandem/wire/api"
)

// readyz requests the results of all readiness checks.
func (r *rig) readyz() (all api.Readiness, text string) {
	r.T.Helper()
	text = r.Do("GET", "/readyz?verbose", "").Body
	if err := json.Unmarshal([]byte(text), &all); err != nil {
		r.T.Fatal(err)
	}
	return all, text
}

// TestHandshakeFailureIsReportedOnce checks that the reported reason names the node only once, and has no other prefix
// or address.
func TestHandshakeFailureIsReportedOnce(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.nodes[1].SetIncarnation([16]byte{9})
	r.awaitMismatch(1, shard.OtherIncarnation)
	// A dial that times out replaces the reason until the next handshake.
	all, text := r.readyz()
	for end := time.Now().Add(fake.MaxWait); !strings.Contains(text, "incarnation") && time.Now().Before(end); {
		all, text = r.readyz()
	}
	peers := ""
	for _, c := range all.Checks {
		if c.Name == "peers" {
			peers = c.Reason
		}
	}
	const reason = "the node rejects this gateway: another incarnation"
	if n := all.Nodes["db-1"]; n.Reason != reason || n.Mismatch != shard.OtherIncarnation || peers != "db-1: "+n.Reason {
		t.Error(text)
	}
}

// TestFailingChecksAreExportedWhileConnected checks that the series of a node disappear when it goes down.
func TestFailingChecksAreExportedWhileConnected(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	address := r.nodes[1].Listener.Addr().String()
	lack := func(text string) {
		r.nodes[1].Mutex.Lock()
		r.nodes[1].FailingChecks = text
		r.nodes[1].Mutex.Unlock()
	}
	const disk, views = `tandem_node_lacks{check="disk",node="db-1"} `, `tandem_node_lacks{check="views",node="db-1"} `
	shows := func(present bool, want ...string) {
		t.Helper()
		var text string
		reached := fake.Eventually(func() bool {
			for _, link := range r.service.Router.Views.Load().Nodes[1].Links { // the next pong carries the node's new state
				select {
				case link.Nudge <- struct{}{}:
				default:
				}
			}
			text = r.Do("GET", "/metrics", "").Body
			fit := true
			for _, line := range want {
				fit = fit && strings.Contains(text, line) == present
			}
			return fit
		})
		if !reached {
			t.Fatalf("expected %q to be there: %v; found\n%s", want, present, text)
		}
	}
	lack("disk: no space left")
	shows(true, disk+"1", views+"0", `tandem_node_lacks{check="disk",node="db-0"} 0`)
	if all, text := r.readyz(); all.Nodes["db-1"].FailingChecks != "disk: no space left" {
		t.Error(text)
	}
	r.nodes[1].Stop()
	r.await(1, false)
	text := r.Must(200, "GET", "/metrics", "").Body
	if strings.Contains(text, disk) || strings.Contains(text, views) ||
		!strings.Contains(text, `tandem_node_lacks{check="disk",node="db-0"} 0`) {
		t.Errorf("the series of a node that is down, and only they, are to go:\n%s", text)
	}
	lack("")
	r.nodes[1].Listen(t, address)
	r.await(1, true)
	shows(true, disk+"0", views+"0")
}

// TestHealthChecksAreListed expects all checks with verbose, and otherwise only the failing ones.
func TestHealthChecksAreListed(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	const good = `{"name":"cluster","ok":true},{"name":"shards","ok":true},` +
		`{"name":"peers","ok":true},{"name":"nodes","ok":true}`
	if got := r.Must(200, "GET", "/readyz?verbose", "").Body; !strings.Contains(got, `"checks":[`+good+`]`) {
		t.Error(got)
	}
	if got := r.Must(200, "GET", "/readyz", "").Body; strings.Contains(got, "checks") {
		t.Error(got)
	}
	r.nodes[1].Stop()
	r.await(1, false)
	for _, path := range []string{"/readyz", "/readyz?verbose"} {
		got := r.Do("GET", path, "").Body
		if !strings.Contains(got, `{"name":"shards","ok":false,"reason":"the leader of `) {
			t.Error(path, got)
		}
	}
}

// A partial outage must not fail readiness: all gateways see the same failed nodes, so the load balancer would remove
// them all.
func TestReadyWhileSomeShardsAreServed(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)

	for _, node := range []int{1, 2} {
		r.nodes[node].Stop()
		r.await(node, false)
	}
	got := r.Must(200, "GET", "/readyz", "").Body
	if !strings.Contains(got, `"ready":true`) || !strings.Contains(got, `"shards_without_leader":16`) {
		t.Error(got)
	}
	if got := r.Do("GET", "/healthz", ""); got.Status != 503 || !strings.Contains(got.Body, `"ready":false`) {
		t.Error(got)
	}

	r.nodes[0].Stop()
	r.await(0, false)
	if got := r.Do("GET", "/readyz", ""); got.Status != 503 {
		t.Error("without any node: ", got)
	}
}

// Two of three nodes are down. The third is reachable, but has no lease for the shards that it leads.
func TestALeaderWithoutALeaseCountsAsNone(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	for _, node := range []int{1, 2} {
		r.nodes[node].Stop()
		r.await(node, false)
	}
	r.nodes[0].Mutex.Lock()
	r.nodes[0].FailingChecks = "shards: it serves none of its 16 shards: no lease from db-1 (8)"
	r.nodes[0].Mutex.Unlock()

	for end := time.Now().Add(fake.MaxWait); ; time.Sleep(2 * time.Millisecond) {
		// Make the link ping, because the pong carries the node's new state.
		select {
		case r.service.Router.Views.Load().Nodes[0].Links[0].Nudge <- struct{}{}:
		default:
		}

		all, text := r.readyz()
		if all.Nodes["db-0"].FailingChecks == "" && time.Now().Before(end) {
			continue
		}
		if all.Ready || all.Leaderless != 24 || !all.Nodes["db-0"].Up {
			t.Error(text)
		}
		return
	}
}
