package rest

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/gateway/admin"
	"tandem/gateway/admission"
	"tandem/gateway/front"
	"tandem/gateway/gatewaytest"
	"tandem/gateway/gatewaytest/fake"
	"tandem/gateway/metrics"
	"tandem/internal/proc"
	"tandem/router"
	"tandem/shard"
	"tandem/wire/api"
	"tandem/wire/certs"
)

// rig is a gateway in front of fake nodes. Tests with a rig run in parallel.
type rig struct {
	gatewaytest.Client
	service *Service
	store   *fake.Store
	nodes   []*fake.Node
}

// newRig starts three fake nodes and a gateway that is connected to all of them. Its connections do not time out, even
// on a slow machine.
func newRig(t testing.TB, deadline, try time.Duration) *rig {
	t.Helper()
	return newRigWithNodeTimeout(t, deadline, try, ample)
}

// newRigWithNodeTimeout is like newRig, but the gateway closes unresponsive connections.
func newRigWithNodeTimeout(t testing.TB, deadline, try, silence time.Duration) *rig {
	t.Helper()
	return startRig(t, deadline, try, silence, false, 0)
}

func startRig(t testing.TB, deadline, try, silence time.Duration, leased bool, maxRequests int) *rig {
	t.Helper()
	r := &rig{Client: gatewaytest.Client{T: t}}
	var members []proc.Member
	r.store, r.nodes, members = fake.StartCluster(t)

	log, m := slog.New(slog.DiscardHandler), metrics.New()
	gate := admission.NewGate(admission.Config{Nodes: len(members), MaxRequests: maxRequests, MaxConnections: 100, Deadline: deadline}, m)
	nodes := router.Start(router.Config{Listen: "test", Cluster: "tandem", Links: 2, Deadline: deadline, Try: try,
		Silence: silence, DialTimeout: silence, SendTimeout: silence, Leased: leased, SlowRequest: time.Hour,
		Window: api.MaxBatchBytes}, members, // so that only the gate limits the lines in flight
		r.store.Layout, certs.Source{}, admission.ForRouter(gate), metrics.ForRouter(m), log)

	intake, err := admission.StartIntake(0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { admission.StopIntake(intake) })

	r.service = Start(Service{
		Config: Config{Deadline: deadline, SlowRequest: time.Hour, Lists: 32, Scans: 2, ScanDeadline: time.Hour, UnreadMB: 64, SlowKB: 1},
		Router: nodes, Monitor: admin.StartMonitor(nodes, nil, certs.Source{}, "", m, &gate.LateAt, log), Gate: gate, Intake: intake,
		Draining: make(chan struct{}), Metrics: m, Log: log})
	handler, stopping := Routes(r.service), make(chan struct{})
	server := httptest.NewUnstartedServer(front.NewHTTPServer(handler, log).Handler)
	server.Listener = frontUnlessByLibrary(t, handler, admission.Listener{Listener: server.Listener}, stopping)
	server.Start()
	r.URL = server.URL
	t.Cleanup(func() {
		close(stopping)
		server.Close()
		for _, n := range r.nodes {
			n.Stop()
		}
		router.Stop(r.service.Router)
	})
	for i := range r.nodes {
		r.await(i, true)
	}
	if !fake.Eventually(func() bool { return nodes.Views.Load().Heard }) { // later views then count as changes
		t.Fatal("no node has sent its views")
	}
	return r
}

// withEnoughTime runs a test that waits out a deadline, before which something must have happened. That takes
// milliseconds, so the deadline leaves room for a very busy machine. The test's error says what has not happened.
// Requests that must succeed must not depend on that; send them through rig.unhurried.
func withEnoughTime(t *testing.T, test func(deadline time.Duration) error) {
	t.Helper()
	const deadline = 5 * time.Second
	if err := test(deadline); err != nil {
		t.Fatalf("with a deadline of %v: %v", deadline, err)
	}
}

// runBeside starts a subtest that mostly waits. Unlike a parallel one, it starts at once and takes no turn from the
// tests that need a CPU. The caller must wait for the group.
func runBeside(t *testing.T, group *sync.WaitGroup, name string, test func(*testing.T)) {
	group.Go(func() { t.Run(name, test) })
}

// mustTogether is like Must for several requests such as "GET /path". It sends them at once, so that their waits
// overlap.
func (r *rig) mustTogether(status int, requests ...string) []gatewaytest.Result {
	r.T.Helper()
	results := make([]gatewaytest.Result, len(requests))
	var group sync.WaitGroup
	for i, request := range requests {
		method, path, _ := strings.Cut(request, " ")
		group.Go(func() { results[i] = r.Do(method, path, "") })
	}
	group.Wait()

	for i, request := range requests {
		method, path, _ := strings.Cut(request, " ")
		r.Check(results[i], status, method, path, "")
	}
	return results
}

// mentions returns an error unless a response's body contains all the texts.
func mentions(got gatewaytest.Result, texts ...string) error {
	for _, text := range texts {
		if !strings.Contains(got.Body, text) {
			return fmt.Errorf("got %d %s, want it to mention %q", got.Status, got.Body, text)
		}
	}
	return nil
}

// unavailable returns an error if a response is a 503.
func unavailable(got gatewaytest.Result) error {
	if got.Status == http.StatusServiceUnavailable {
		return fmt.Errorf("got 503 %s", got.Body)
	}
	return nil
}

// mustShow polls until the metrics have all the lines. A request is counted only after its response has been sent, and
// an event only after the gateway has acted on it.
func (r *rig) mustShow(lines ...string) {
	r.T.Helper()
	var missing []string
	shown := fake.Eventually(func() bool {
		text := r.Must(200, "GET", "/metrics", "").Body
		missing = slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return strings.Contains(text, line+"\n") })
		return len(missing) == 0
	})
	if !shown {
		r.T.Errorf("the metrics lack %q", missing)
	}
}

// byLibrary serves all requests through net/http, so that the same tests show that it responds like the front.
var byLibrary = flag.Bool("bylibrary", false, "serve plain requests by net/http, too")

// frontUnlessByLibrary starts the front, unless -bylibrary is set, and returns the listener for net/http.
func frontUnlessByLibrary(t testing.TB, handler http.Handler, l net.Listener, stopping chan struct{}) net.Listener {
	if *byLibrary {
		return l
	}
	rest, over := front.New(handler, l, slog.New(slog.DiscardHandler), stopping)
	t.Cleanup(func() { <-over })
	return rest
}

// await polls until all connections to a node are up, or all are down.
func (r *rig) await(node int, up bool) {
	r.T.Helper()
	gatewaytest.AwaitLinks(r.T, r.service.Router, node, up)
}

// another returns a second gateway for the same nodes. It does not serve HTTP.
func (r *rig) another(c router.Config, members []proc.Member) *rig {
	other, w, m := *r, *r.service, metrics.New()
	gate := admission.NewGate(admission.Config{Nodes: len(members), Deadline: c.Deadline}, m)
	w.Router = router.Start(c, members, r.store.Layout, certs.Source{}, admission.ForRouter(gate),
		metrics.ForRouter(m), w.Log)
	other.service = &w
	r.T.Cleanup(func() { router.Stop(w.Router) })

	return &other
}

// unhurried returns a second gateway whose deadline is generous. It shares the first one's connections and limits.
func (r *rig) unhurried() *rig {
	other, service, links := *r, *r.service, *r.service.Router
	service.Config.Deadline, links.Config.Deadline = generous, generous
	other.service, service.Router = &service, &links
	other.URL = "http://" + serveHandler(r.T, Routes(&service), !*byLibrary)

	return &other
}

// direct returns a client that calls the handler, for requests that may wait for longer than a server's write timeout.
func (r *rig) direct() gatewaytest.Client {
	return gatewaytest.Client{T: r.T, Handler: Routes(r.service)}
}

// idLedBy returns a user id whose shard is led by the given node.
func (r *rig) idLedBy(node int, prefix string) string {
	for i := 0; ; i++ {
		id := prefix + strconv.Itoa(i)
		if s, _ := shard.ShardOf(r.service.Router.Layout, id); shard.InitialView(r.service.Router.Layout, s).Leader == node {
			return id
		}
	}
}

// awaitViews polls until the gateway has the same views as the nodes.
func (r *rig) awaitViews() {
	r.T.Helper()
	views := func() []shard.View { return router.CurrentViews(r.service.Router.Views).Views }
	if !fake.Eventually(func() bool { return slices.Equal(fake.WireViews(views()), r.store.Current()) }) {
		r.T.Fatalf("the gateway has the views %v", views())
	}
}

func serveHandler(t testing.TB, handler http.Handler, plain bool) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address, log := listener.Addr().String(), slog.New(slog.DiscardHandler)
	server, stopping := front.NewHTTPServer(handler, log), make(chan struct{})
	if plain {
		listener, _ = front.New(handler, listener, log, stopping)
	}
	go server.Serve(front.WithProblemResponses(listener, metrics.New()))
	t.Cleanup(func() { close(stopping); server.Close() })
	return address
}

const needed = shard.HasName | shard.HasEmail | shard.HasGroup

// hashed returns a token's hash, as stored in the token file.
func hashed(token string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(token))) }
