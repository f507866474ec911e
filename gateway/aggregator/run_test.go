package aggregator

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tandem/gateway/forward"
	"tandem/gateway/gatewaytest/ports"
	"tandem/shard"
	"tandem/wire/api"
	"tandem/wire/certs"
)

const (
	clusterA = "aaaaaaaa-0000-8000-8000-000000000000"
	clusterB = "bbbbbbbb-0000-8000-8000-000000000000"
	patience = time.Minute
)

var quiet = slog.New(slog.DiscardHandler)

// connection is the script of one connection to a mock feed of one shard.
type connection struct {
	since   string // the token that the aggregator must send
	cluster string // the incarnation that the feed reports; with "" it responds 410 Gone
	lines   string
	stays   bool // the connection stays open after the lines
}

func line(op, id string, lsn int) string {
	return fmt.Sprintf(`{"op":%q,"shard":0,"epoch":1,"lsn":%d,"user":{"id":%q,"name":"<é\u2028>","email":"e","group":%[2]d}}`+"\n",
		op, lsn, id)
}

func checkpoint(token string) string {
	return `{"op":"checkpoint","token":"` + token + `","complete":true,"caught_up":true}` + "\n"
}

// rig is an aggregator's settings and its mock feed.
type rig struct {
	*testing.T
	settings Settings
	script   chan connection
	source   certs.Source // the certificates with which the test sends its requests
	log      logBuffer

	heartbeat atomic.Pointer[string] // what an open connection repeats; by default, its last line
	bearer    atomic.Pointer[string] // the API token that the feed demands, if any
}

func newRig(t *testing.T) *rig {
	t.Parallel()

	return &rig{T: t, script: make(chan connection, 8), settings: Settings{Partition: "0/1", Listen: ports.Reserve(t),
		Data: t.TempDir(), SnapshotEvery: 100, Cluster: "tandem", KafkaTopic: "Users"}}
}

// run runs the aggregator. Each run has its own feed, under a path that only it knows, so that neither a request of an
// earlier run nor one of another test uses up the script.
func (r *rig) run(ctx context.Context) error {
	path := "/" + rand.Text()
	feed := httptest.NewServer(http.StripPrefix(path, r.mockFeed()))
	defer feed.Close()

	settings := r.settings
	settings.Feed.Gateway = feed.URL + path

	return Run(ctx, settings, slog.New(slog.NewTextHandler(&r.log, nil)))
}

// resume returns the rest of a connection for an aggregator that has read it up to a token.
func resume(c connection, since string) connection {
	if at := strings.Index(c.lines, `{"op":"checkpoint","token":"`+since+`"`); at >= 0 {
		c.since, c.lines = since, c.lines[at:]
	}

	return c
}

func (r *rig) mockFeed() http.HandlerFunc {
	var lasting atomic.Pointer[connection]

	return func(w http.ResponseWriter, request *http.Request) {
		if want := r.bearer.Load(); want != nil && request.Header.Get("Authorization") != "Bearer "+*want {
			writeProblem(w, api.CodeUnauthenticated, "unknown token")
			return
		}

		var c connection
		since := request.URL.Query().Get("since")
		if last := lasting.Load(); last != nil && len(r.script) == 0 {
			c = resume(*last, since) // the aggregator reconnects if the machine stalls for a few seconds
			c.lines = *cmp.Or(r.heartbeat.Load(), &c.lines)
		} else {
			select {
			case c = <-r.script:
			case <-request.Context().Done():
				return
			}
		}
		if c.stays {
			lasting.Store(&c)
		}

		if since != c.since {
			r.Errorf("the aggregator resumed from %q, want %q", since, c.since)
		}
		if c.cluster == "" {
			writeProblem(w, api.CodeFeedGap, "the token is from another cluster")
			return
		}

		w.Header().Set(api.ShardsHeader, "1")
		w.Header().Set(api.IncarnationHeader, c.cluster)
		_, _ = io.WriteString(w, c.lines)
		w.(http.Flusher).Flush()

		lines := slices.Collect(strings.Lines(c.lines))
		for c.stays && request.Context().Err() == nil {
			time.Sleep(50 * time.Millisecond)
			_, _ = io.WriteString(w, *cmp.Or(r.heartbeat.Load(), &lines[len(lines)-1]))
			w.(http.Flusher).Flush()
		}
	}
}

// start runs the aggregator, and returns the function that stops it.
func (r *rig) start(script ...connection) (stop func()) {
	for _, c := range script {
		r.script <- c
	}

	ctx, cancel := context.WithCancel(r.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := r.run(ctx); err != nil {
			r.Errorf("the aggregator has ended: %v", err)
		}
	})
	r.Cleanup(running.Wait)

	return func() {
		cancel()
		running.Wait()
	}
}

// get reads a user, and returns the response's status, ETag and body as one string.
func (r *rig) get(id string) string {
	client := http.Client{Transport: forward.NewTransport(r.source), Timeout: patience}
	defer client.CloseIdleConnections()

	response, err := client.Get("http://" + r.settings.Listen + "/api/user/" + id)
	if err != nil {
		return "error"
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)

	return fmt.Sprintln(response.StatusCode, response.Header.Get("Etag"), string(body))
}

func (r *rig) await(id, prefix string) {
	r.Helper()
	for end := time.Now().Add(patience); !strings.HasPrefix(r.get(id), prefix); time.Sleep(5 * time.Millisecond) {
		if r.Failed() || time.Now().After(end) {
			r.Fatalf("user %s: got %s, want %s", id, r.get(id), prefix)
		}
	}
}

func TestLinesAfterTheLastCheckpointAreDropped(t *testing.T) {
	r := newRig(t)
	const copying = `{"op":"checkpoint","token":"t1","copying":[0]}` + "\n"

	// The first connection sends user b after its last checkpoint. The second connection acts as if b had been deleted
	// in between: it neither sends b nor reports the deletion.
	defer r.start(connection{"", clusterA, line("copy", "a", 1) + copying + line("copy", "b", 2), false})()
	r.await("a", "503")

	r.script <- connection{"t1", clusterA, line("copy", "c", 3) + checkpoint("t2"), true}
	r.await("c", `200 "1-3-aaaaaaaa" {"id":"c","name":"<é`+"\u2028"+`>","email":"e","group":3}`+"\n")
	r.await("a", "200")
	r.await("b", "404")
	r.await("a?email=other", "400")
	r.await("?group=3", "400")
	if got := r.get("a/b"); !strings.Contains(got, `"code":"path_not_found"`) {
		t.Errorf("an unknown path: got %s", got)
	}
}

func TestSnapshotIsServedWithoutAFeedAndReplacedForAnotherCluster(t *testing.T) {
	r := newRig(t)
	stop := r.start(connection{"", clusterA, line("copy", "a", 9) + checkpoint("t1") + line("update", "a", 10) +
		checkpoint("t2"), true})
	r.await("a", `200 "1-10-`)
	stop()

	stop = r.start()
	r.await("a", `200 "1-10-`)

	r.script <- connection{since: "t2"}
	r.script <- connection{"", clusterB, line("copy", "b", 1) + checkpoint("u1"), true}
	r.await("b", `200 "1-1-bbbbbbbb"`)
	stop()

	defer r.start()()
	r.await("b", "200")
	r.await("a", "404")
}

func TestTopicIsResumedButNotGivenToAnotherCluster(t *testing.T) {
	r := newRig(t)
	r.useKafka()

	stop := r.start(connection{"", clusterA, line("copy", "a", 1) + checkpoint("t1"), true})
	r.await("a", "200")
	before := r.get("a")
	stop()

	r.script <- connection{since: "t1"}
	r.script <- connection{"", clusterB, checkpoint("u1"), true}
	if err := r.run(t.Context()); err == nil || !strings.Contains(err.Error(), clusterA) {
		t.Errorf("got %v, want an error that names the topic's cluster", err)
	}

	defer r.start(connection{"t1", clusterA, line("create", "b", 2) + checkpoint("t2"), true})()
	r.await("b", "200")
	r.await("a", before)
}

// issue writes a certificate to a new directory.
func issue(t *testing.T, ca certs.Pair, role string) certs.Settings {
	pair, err := certs.Issue(ca, certs.Wanted{Who: shard.Identity{Cluster: "tandem", Role: role, Name: "x"},
		Life: time.Hour}, time.Now())

	dir := t.TempDir()
	for name, text := range map[string][]byte{"ca.crt": ca.Cert, "tls.crt": pair.Cert, "tls.key": pair.Key} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), text, 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}

	return certs.Settings{Certs: dir}
}

func TestOnlyGatewaysReadFromAProtectedAggregator(t *testing.T) {
	r := newRig(t)
	r.settings.Feed.Token = "secret"
	if err := r.run(t.Context()); !errors.Is(err, errExposed) {
		t.Fatalf("with a token but no certificate: got %v", err)
	}

	ca, err := certs.NewAuthority("tandem", time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	present := func(settings certs.Settings, role string) {
		if r.source, err = certs.Start(settings, shard.Identity{Cluster: "tandem", Role: role}, quiet); err != nil {
			t.Fatal(err)
		}
	}

	r.settings.TLS = issue(t, ca, shard.RoleGateway)
	defer r.start(connection{"", clusterA, line("copy", "a", 1) + checkpoint("t1"), true})()
	present(issue(t, ca, shard.RoleGateway), shard.RoleGateway)
	r.await("a", "200")
	if readiness, err := Probe(r.settings); err != nil || readiness.Users != 1 {
		t.Errorf("health check: got %+v, %v", readiness, err)
	}

	for role, settings := range map[string]certs.Settings{"": {}, shard.RoleDebug: issue(t, ca, shard.RoleDebug)} {
		if present(settings, role); r.get("a") != "error" {
			t.Errorf("role %q: got %s, want no response", role, r.get("a"))
		}
	}
}

func TestForeignHostsReadNoUser(t *testing.T) {
	r := newRig(t)
	r.settings.TLS.Insecure = true
	r.settings.AllowedHosts = []string{"reads.example"}
	defer r.start(connection{"", clusterA, line("copy", "a", 1) + checkpoint("t1"), true})()
	r.await("a", "200")

	for target, want := range map[string]int{"other.example/api/user/a": 403, "reads.example/api/user/a": 200,
		"aggregator/api/user/a": 200, "other.example/metrics": 200} {
		request, err := http.NewRequest("GET", "http://"+target, nil)
		must(t, err)
		request.URL.Host = r.settings.Listen // the header keeps the name

		response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
		must(t, err)
		response.Body.Close()
		if response.StatusCode != want {
			t.Errorf("%s: got %s, want %d", target, response.Status, want)
		}
	}
}

func TestAmbiguousFramingEndsTheConnection(t *testing.T) {
	for _, head := range []string{"HTTP/1.1\r\nHost: x\r\nContent-Length: 5", "HTTP/1.0\r\nConnection: keep-alive"} {
		text := "GET /readyz " + head + "\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"
		request, err := http.ReadRequest(bufio.NewReader(strings.NewReader(text)))
		must(t, err)

		response := httptest.NewRecorder()
		closeAfterBody(http.NotFoundHandler()).ServeHTTP(response, request)
		if response.Header().Get("Connection") != "close" {
			t.Errorf("the connection stays open after %q", text)
		}
	}
}
