package cli

import (
	"flag"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"tandem/gateway/admission"
	"tandem/gateway/front"
	"tandem/gateway/gatewaytest"
	"tandem/gateway/gatewaytest/fake"
	"tandem/gateway/metrics"
	"tandem/gateway/rest"
	"tandem/router"
	"tandem/wire/certs"
)

// rig is a gateway in front of fake nodes.
type rig struct {
	gatewaytest.Client
	service *rest.Service
	store   *fake.Store
}

// newRig starts three fake nodes and a gateway that is connected to all of them.
func newRig(t *testing.T, deadline, try time.Duration) *rig {
	t.Helper()
	store, fakes, members := fake.StartCluster(t)

	log, m := slog.New(slog.DiscardHandler), metrics.New()
	gate := admission.NewGate(admission.Config{Nodes: len(members), MaxConnections: 100, Deadline: deadline}, m)
	nodes := router.Start(router.Config{Listen: "test", Cluster: "tandem", Links: 2, Deadline: deadline, Try: try,
		Silence: ample, DialTimeout: ample, SendTimeout: ample, SlowRequest: time.Hour}, members, store.Layout,
		certs.Source{}, admission.ForRouter(gate), metrics.ForRouter(m), log)
	service := rest.Start(rest.Service{
		Config: rest.Config{Deadline: deadline, SlowRequest: time.Hour, Lists: 32, UnreadMB: 64, SlowKB: 1,
			Scans: 32, ScanDeadline: time.Hour},
		Router: nodes, Gate: gate, Metrics: m, Log: log})

	handler, stopping := rest.Routes(service), make(chan struct{})
	server := httptest.NewUnstartedServer(front.Linger(handler))
	server.Listener = frontUnlessByLibrary(t, handler, server.Listener, stopping)
	server.Start()
	t.Cleanup(func() {
		close(stopping)
		server.Close()
		for _, n := range fakes {
			n.Stop()
		}
		router.Stop(nodes)
	})

	for i := range fakes {
		gatewaytest.AwaitLinks(t, nodes, i, true)
	}

	return &rig{gatewaytest.Client{T: t, URL: server.URL}, service, store}
}

// runCommand runs the named subcommand.
func runCommand(name string, args []string, in io.Reader, out, log io.Writer) int {
	return Run(append([]string{name}, args...), in, out, log)
}

// expectCommand is runCommand for a step of which a test needs the effect or the output. It checks the exit code.
func expectCommand(t *testing.T, code int, name string, args []string, in io.Reader, out, log io.Writer) {
	t.Helper()
	var said strings.Builder
	if got := runCommand(name, args, in, out, io.MultiWriter(log, &said)); got != code {
		t.Errorf("%s %q: exit code %d, want %d:\n%s", name, args, got, code, &said)
	}
}

// sized returns the size of a test's data, which is smaller under -short.
func sized(full, short int) int {
	if testing.Short() {
		return short
	}
	return full
}

const ada = `{"id":"13AE742","name":"Ada","email":"ada@example.org","group":7}`

// ample is a timeout that these tests never reach.
const ample = time.Minute

// byLibrary makes net/http serve all requests instead of gateway/front, so that the same tests cover both paths.
var byLibrary = flag.Bool("bylibrary", false, "serve all requests with net/http instead of gateway/front")

// frontUnlessByLibrary starts the front, unless -bylibrary is set, and returns the listener for net/http.
func frontUnlessByLibrary(t testing.TB, handler http.Handler, l net.Listener, stopping chan struct{}) net.Listener {
	if *byLibrary {
		return l
	}
	rest, over := front.New(handler, l, slog.New(slog.DiscardHandler), stopping)
	t.Cleanup(func() { <-over })
	return rest
}
