package rest

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"tandem/gateway/admin"
	"tandem/gateway/admission"
	"tandem/gateway/gatewaytest"
	"tandem/gateway/gatewaytest/fake"
	"tandem/gateway/metrics"
	"tandem/internal/proc"
	"tandem/router"
	"tandem/shard"
	"tandem/wire/api"
	"tandem/wire/certs"
	"tandem/wire/textapi"
)

type script = fake.Script

// nodesRig is a gateway in front of three fake text ports, which accept the addition of a fourth.
type nodesRig struct {
	gatewaytest.Client
	service *Service
	nodes   []fake.TextPort
	added   fake.TextPort
	after   textapi.Nodes
}

func newNodesRig(t *testing.T) nodesRig {
	nodes, state := fake.StartTextCluster(t)
	added := fake.StartTextPort(t, "db-3")
	after := fake.Adding(state, added.Member)
	fake.SetScript(fake.Accepting(after), nodes...)

	members := []proc.Member{nodes[0].Member, nodes[1].Member, nodes[2].Member}
	service := startService(t, members, fake.TextShards)

	return nodesRig{gatewaytest.Client{T: t, Handler: Routes(service)}, service, nodes, added, after}
}

// startService starts a gateway in front of the given nodes.
func startService(t *testing.T, members []proc.Member, shards int) *Service {
	layout := shard.Layout{Nodes: len(members), Shards: shards}
	log, m := slog.New(slog.DiscardHandler), metrics.New()
	gate := admission.NewGate(admission.Config{Nodes: len(members), MaxConnections: 100, Deadline: ample}, m)
	links := router.Start(router.Config{Listen: "test", Cluster: "tandem", Links: 1, Deadline: ample, Try: ample,
		SendTimeout: ample, Silence: ample, DialTimeout: ample}, members, layout, certs.Source{},
		admission.ForRouter(gate), metrics.ForRouter(m), log)
	t.Cleanup(func() { router.Stop(links) })

	return Start(Service{Config: Config{UnreadMB: 64}, Router: links, Gate: gate, Metrics: m, Log: log,
		Monitor: &admin.Monitor{}})
}

// add requests the addition of db-3, and returns the response's body.
func (r nodesRig) add(status int, dryRun bool) string {
	r.T.Helper()
	body := fmt.Sprintf(`{"action":"add","name":"db-3","address":%q,"dryRun":%t}`, r.added.Address, dryRun)

	return r.Must(status, "POST", nodesPath, body).Body
}

// realChanges returns the changes other than dry runs that the nodes have received since the last call.
func (r nodesRig) realChanges() (lines []string) {
	for _, n := range r.nodes {
		for len(n.Changes) > 0 {
			if line := <-n.Changes; !strings.Contains(line, "DRYRUN") {
				lines = append(lines, n.Name+": "+line)
			}
		}
	}

	return lines
}

func decodeAs[T any](t testing.TB, body string) (value T) {
	t.Helper()
	if err := json.Unmarshal([]byte(body), &value); err != nil {
		t.Fatal(err)
	}

	return value
}

func TestADryRunShowsThePlanAndChangesNothing(t *testing.T) {
	t.Parallel()
	r := newNodesRig(t)

	got := decodeAs[api.NodeChangeResult](t, r.add(200, true))
	plan := got.Plan
	if got.Applied || plan.Replicas != 3 || plan.Bytes != 24<<20 || plan.Seconds <= 0 ||
		len(plan.Notes) != 0 || len(plan.Space) != 1 || *plan.Space[0].FreeBytes != 1<<40 {
		t.Errorf("got %+v", got)
	}
	if lines := r.realChanges(); lines != nil {
		t.Errorf("a dry run sent %q", lines)
	}
}

func TestEachActionSendsItsCommand(t *testing.T) {
	t.Parallel()
	r := newNodesRig(t)
	r.added.Listener.Close()

	for body, want := range map[string]string{
		`"action":"add","name":"db-3","address":"@"`:                   "ADD db-3 @",
		`"action":"drain","node":"db-1"`:                               "DRAIN db-1",
		`"action":"replace","node":"db-1","name":"db-3","address":"@"`: "REPLACE db-1 db-3 @",
		`"action":"replace","node":"db-1","name":"db-1","address":"@"`: "ADDRESS db-1 @",
		`"action":"set-address","node":"db-1","address":"@"`:           "ADDRESS db-1 @",
		`"action":"cancel"`: "CANCEL",
	} {
		got := r.Must(200, "POST", nodesPath, "{"+strings.ReplaceAll(body, "@", r.added.Address)+"}")
		want = "db-0: CHANGE " + strings.ReplaceAll(want, "@", r.added.Address)
		if lines := r.realChanges(); !slices.Equal(lines, []string{want}) || !strings.Contains(got.Body, `"applied":true`) {
			t.Errorf("%s: sent %q, want %q; response %s", body, lines, want, got.Body)
		}
	}
}

func TestAnInvalidChangeReachesNoNode(t *testing.T) {
	t.Parallel()
	r := newNodesRig(t)

	bodies := []string{``, `null`, `[]`, `{}`, `{"action":"grow"}`, `{"action":"drain"}`, `{"action":"cancel"} {}`,
		`{"action":"drain","node":"db-1\nPING"}`, `{"action":"drain","node":"db 1"}`, `{"action":"cancel","node":"db-1"}`,
		`{"action":"drain","node":"db-1","dry_run":true}`, `{"action":"drain","node":"db-1","dryrun":true}`,
		`{"action":"drain","node":"db-1","dryRun":"yes"}`, `{"action":"drain","node":"` + strings.Repeat("a", 65) + `"}`}
	for _, address := range []string{"", "localhost", ":1", "localhost:0", "localhost:65536", "localhost:+1", "0.0.0.0:1",
		"local host:1", `localhost:1\n`, `localhost\n:1`, "a,b=localhost:1", "[localhost]:1", "http://localhost:1"} {
		bodies = append(bodies, `{"action":"add","name":"db-3","address":"`+address+`"}`)
	}

	for _, body := range bodies {
		r.Must(400, "POST", nodesPath, body)
	}
	if sent := len(r.nodes[0].Changes); sent > 0 {
		t.Errorf("%d commands were sent", sent)
	}
}

func TestAChangeIsCheckedBeforeItIsMade(t *testing.T) {
	t.Parallel()
	status := func(fields script) func(nodesRig) {
		return func(r nodesRig) { fake.SetScript(script{"STATUS": fields}, r.added) }
	}
	all := func(s script) func(nodesRig) { return func(r nodesRig) { fake.SetScript(s, r.nodes...) } }
	failure := func(code string) script {
		return script{"CHANGE DRYRUN": textapi.ChangeResult{Code: code, Error: "because"}}
	}

	for name, c := range map[string]struct {
		prepare func(nodesRig)
		status  int
		want    string
	}{
		"room without reserve": {status(script{"node": "db-3", "freeBytes": 92 << 20}), 409, "db-3 needs 92.8 MiB"},
		"room with reserve":    {status(script{"node": "db-3", "freeBytes": 93 << 20}), 200, `"notes":[]`},
		"another node":         {status(script{"node": "db-9"}), 409, "db-9"},
		"another cluster":      {status(script{"node": "db-3", "cluster": "other"}), 409, "--cluster"},
		"other shards":         {status(script{"node": "db-3", "shards": 7}), 409, "--shards 7"},
		"other JSON":           {status(script{"hello": 1}), 409, "not a Tandem node"},
		"a web server": {func(r nodesRig) {
			r.added.Listener.Close()
			listener, err := net.Listen("tcp", r.added.Address)
			if err != nil {
				r.T.Fatal(err)
			}
			server := &httptest.Server{Listener: listener, Config: &http.Server{}}
			server.Start()
			r.T.Cleanup(server.Close)
		}, 409, "not a Tandem node"},
		"not started": {func(r nodesRig) { r.added.Listener.Close() }, 200, "free space was not checked"},
		"a disputed shard moves": {all(script{"SHARDS": []script{{"shard": 1, "role": "backup", "differs": "2 users"}}}),
			409, "shard 1 would move"},
		"a disputed shard stays": {all(script{"SHARDS": []script{{"shard": 5, "role": "backup", "differs": "2 users"}}}),
			200, `"applied":true`},
		"refused":     {all(failure(textapi.Refused)), 409, "because"},
		"invalid":     {all(failure(textapi.Invalid)), 400, "because"},
		"unavailable": {all(failure(textapi.Unavailable)), 503, "nothing has changed"},
		"starting":    {all(script{"NODES": script{"error": "still starting"}}), 503, "db-0: still starting"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newNodesRig(t)
			c.prepare(r)

			if body := r.add(c.status, false); !strings.Contains(body, c.want) {
				t.Errorf("want %q in %s", c.want, body)
			}
			if lines := r.realChanges(); (lines != nil) != (c.status == 200) {
				t.Errorf("sent %q", lines)
			}
		})
	}
}

func TestACancellationIsNotRefusedForSpace(t *testing.T) {
	t.Parallel()
	r := newNodesRig(t)
	r.after.Operation.Moves[0].To = "db-2"
	fake.SetScript(script{"STATUS": script{"node": "db-2", "freeBytes": 0}}, r.nodes[2])

	r.Must(409, "POST", nodesPath, `{"action":"drain","node":"db-0"}`)
	if got := r.Must(200, "POST", nodesPath, `{"action":"cancel"}`); !strings.Contains(got.Body, "db-2 needs") {
		t.Errorf("no warning in %s", got.Body)
	}
}

func TestOnlyAChangeThatWasNotProposedGoesToAnotherNode(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		response      any
		status, nodes int
	}{
		{textapi.ChangeResult{Code: textapi.Unavailable, Error: "no leader"}, 200, 2},
		{textapi.ChangeResult{Code: textapi.Uncertain, Error: "timeout"}, 503, 1},
		{fake.NoResponse, 503, 1},
	} {
		r := newNodesRig(t)
		fake.SetScript(script{"CHANGE": c.response}, r.nodes[0])

		body := r.add(c.status, false)
		if lines := r.realChanges(); len(lines) != c.nodes || strings.Contains(body, "may still") != (c.status == 503) ||
			hasCode(body, "uncertain") != (c.status == 503) {
			t.Errorf("%v: sent %q; response %s", c.response, lines, body)
		}
	}
}

func TestTheListShowsTheLatestStateAndItsProgress(t *testing.T) {
	t.Parallel()
	r := newNodesRig(t)
	list := func() api.ClusterNodes { return decodeAs[api.ClusterNodes](t, r.Must(200, "GET", nodesPath, "").Body) }
	if got := list(); got.Operation != nil || len(got.Nodes) != 3 || !got.Nodes[2].Up || got.Nodes[2].Bytes != 32<<20 {
		t.Errorf("at rest: %+v", got)
	}

	move := textapi.Move{Shard: 1, From: "db-2", To: "db-0", Active: true}
	state := r.after
	state.Nodes = state.Nodes[:3]
	state.Operation = &textapi.Operation{Kind: "drain", Leaving: "db-2", Replicas: 4,
		Moves: []textapi.Move{move, {Shard: 2, From: "db-2", To: "db-1"}}}
	progress := textapi.Progress{Move: move, Phase: "snapshot", Users: 100, SentUsers: 25, Seconds: 4}
	fake.SetScript(script{"NODES": state, "MOVES": []textapi.Progress{progress}}, r.nodes[1])

	o := list().Operation
	if o.MovesDone != 2 || o.MovesLeft != 2 || o.BytesDone != 18<<20 || o.BytesLeft != 14<<20 || o.Stalled != "" ||
		o.Moves[0].Done != 0.25 || o.SecondsLeft != shard.MoveSeconds(2, 14<<20, 512<<10) {
		t.Errorf("moving: %+v", o)
	}

	progress.Stalled = "the disk is full"
	fake.SetScript(script{"MOVES": []textapi.Progress{progress}}, r.nodes[1])
	if o := list().Operation; o.Stalled != "shard 1: the disk is full" {
		t.Errorf("stalled: %+v", o)
	}

	fake.SetScript(script{"MOVES": nil}, r.nodes[1])
	r.nodes[0].Listener.Close()
	if got := list(); got.Nodes[0].Up || !strings.HasPrefix(got.Operation.Stalled, "db-0 is not reachable") {
		t.Errorf("receiver down: %+v %+v", got.Nodes[0], got.Operation)
	}

	fake.SetScript(script{"STATUS": script{"node": "db-1", "cluster": "other"}}, r.nodes[1])
	if got := list(); got.Operation != nil || got.Nodes[1].Up {
		t.Errorf("the state of another cluster was used: %+v", got)
	}
}

func TestTheNodesExampleRuns(t *testing.T) {
	t.Parallel()
	r := newNodesRig(t)
	example := readDescription(t).Paths[nodesPath]["post"].RequestBody.Content[jsonType].Example

	r.Must(200, "POST", nodesPath, strings.Replace(string(example), "127.0.0.1:7403", r.added.Address, 1))
	if lines := r.realChanges(); lines != nil {
		t.Errorf("the example is not a dry run: %q", lines)
	}
}

func TestTheAuditLogNamesAChange(t *testing.T) {
	t.Parallel()
	r := newNodesRig(t)
	file, err := os.Create(t.TempDir() + "/audit")
	if err != nil {
		t.Fatal(err)
	}
	r.service.Audit = startAuditLog(file, nil, r.service.Log)

	r.Must(200, "POST", nodesPath, `{"action":"drain","node":"db-1","dryRun":true}`)
	r.Must(200, "POST", nodesPath, `{"action":"drain","node":"db-1"}`)
	got := readAudit(t, r.service.Audit, file.Name())
	if len(got) != 2 || got[0].ID != "DRYRUN DRAIN db-1" || got[1].ID != "DRAIN db-1" {
		t.Errorf("got %+v", got)
	}
}

// The id becomes part of a text command that is sent to the nodes, so it must not be able to inject another command.
func TestTheIDOfAPurgeCannotCarryAnotherCommand(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)

	for _, id := range []string{"a%0AGET%20u1", "a%20b", strings.Repeat("a", 65)} {
		r.Must(400, "PUT", "/purge/"+id, "")
	}
}

func TestRemovedNodesAreJudgedOnRequest(t *testing.T) {
	t.Parallel()
	r := newNodesRig(t)
	state := textapi.Nodes{Index: 9, Nodes: r.after.Nodes[:2], Ring: r.after.Ring[:2]}
	fake.SetScript(script{"NODES": state}, r.nodes[0])
	r.nodes[2].Listener.Close()

	r.Must(400, "GET", nodesPath+"?removed=yes", "")
	for query, want := range map[string]bool{"": false, "?removed=true": true} {
		got := r.Must(200, "GET", nodesPath+query, "").Body
		if strings.Contains(got, `"removed":[{"name":"db-2","deletable":false,"reasons":[{`) != want {
			t.Errorf("%q: got %s, want a verdict on db-2: %t", query, got, want)
		}
	}
}
