package cli

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/cli/internal/command"
	"tandem/wire/api"
)

// hangUp is a scripted response that makes the server close the connection, like a gateway that stops.
const hangUp = 0

// commandAgainst runs a command against a server that sends the given responses in order. A number stands for an HTTP
// status code. sent is the body of the first request.
func commandAgainst(t *testing.T, command, args string, responses ...any) (code int, out, log, sent string) {
	t.Helper()
	queue, bodies := make(chan any, len(responses)), make(chan string, 100)
	for _, r := range responses {
		queue <- r
	}

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		bodies <- string(body)
		if len(queue) == 0 {
			queue <- http.StatusForbidden // no responses are left, so send one that ends the command
		}

		next := <-queue
		status, isStatus := next.(int)
		switch {
		case !isStatus:
			_ = json.NewEncoder(w).Encode(next)
		case status == hangUp:
			panic(http.ErrAbortHandler)
		default:
			http.Error(w, `{"detail":"because"}`, status)
		}
	}))
	defer server.Close()

	var stdout, stderr bytes.Buffer
	code = runCommand(command, append(strings.Fields(args), "--gateway", server.URL), nil, &stdout, &stderr)
	if len(bodies) != len(responses) {
		t.Errorf("%s: %d requests, want %d", args, len(bodies), len(responses))
	}

	return code, stdout.String(), stderr.String(), <-bodies
}

// clusterOf returns a cluster of the named nodes. If the operation has a joining node, that node is down.
func clusterOf(revision uint64, o *api.NodeOperation, names ...string) api.ClusterNodes {
	c := api.ClusterNodes{Cluster: "tandem", Shards: 24, Revision: revision, Ring: names, Operation: o}
	for _, name := range names {
		n := api.ClusterNode{Name: name, Address: "127.0.0.1:740" + name[3:], Status: "active", Up: true, Member: true}
		if o != nil && o.Joining == name {
			n = api.ClusterNode{Name: name, Address: n.Address, Status: "joining", Reason: "refused \x1b[2J"}
		}
		c.Nodes = append(c.Nodes, n)
	}

	return c
}

// withRemoved returns a response to the question about removed nodes. The named ones are deletable without reasons.
func withRemoved(reasons []api.Finding, names ...string) api.ClusterNodes {
	c := clusterOf(3, nil, "db-0")
	for _, name := range names {
		c.Removed = append(c.Removed, api.RemovedNode{Name: name, Deletable: reasons == nil, Reasons: reasons})
	}

	return c
}

func applied(after api.ClusterNodes) api.NodeChangeResult {
	return api.NodeChangeResult{Applied: true, After: after}
}

func TestNodesCommands(t *testing.T) {
	t.Parallel()
	three, four := []string{"db-0", "db-1", "db-2"}, []string{"db-0", "db-1", "db-2", "db-3"}
	adding := clusterOf(1, &api.NodeOperation{Kind: "add", Joining: "db-3", MovesLeft: 12, SecondsLeft: 61}, four...)
	draining := clusterOf(1, &api.NodeOperation{Kind: "drain", Leaving: "db-3"}, four...)
	undoing := clusterOf(2, &api.NodeOperation{Kind: "add", Cancelled: true, Leaving: "db-3"}, four...)
	stalled := clusterOf(1, &api.NodeOperation{Kind: "add", Joining: "db-3", Stalled: "the disk is full"}, four...)
	extended := clusterOf(2, &api.NodeOperation{Kind: "replace", Joining: "db-4", Leaving: "db-1",
		AlsoLeaving: []string{"db-3"}, Stalled: "why", Action: "this"}, append(four, "db-4")...)
	superseded := clusterOf(2, &api.NodeOperation{Kind: "replace", Joining: "db-4", Leaving: "db-3"}, append(four, "db-4")...)
	withOther := clusterOf(3, nil, "db-0", "db-1", "db-2", "db-4")
	opening := clusterOf(1, adding.Operation, four...)
	opening.Nodes[3].Opening = true
	unusual := adding
	unusual.Cluster, unusual.Shards, unusual.TLS = "blue", 48, true
	plan := api.NodePlan{Replicas: 12, Bytes: 3 << 29, Seconds: 90,
		Space: []api.NodeSpace{{Node: "db-3", Replicas: 12}}}

	gone, kept := withRemoved(nil, "db-3"), withRemoved([]api.Finding{{What: "why", Action: "this"}}, "db-3")
	drained := clusterOf(2, nil, three...)

	const add = "add db-3=127.0.0.1:7403"
	for name, c := range map[string]struct {
		args      string
		responses []any
		code      int
		want      []string // texts that must appear in the request's body, the output or the log
	}{
		"list": {"list", []any{adding}, 0, []string{"db-3  127.0.0.1:7403  joining  dead", "0 of 12", "1m1s left"}},
		"dry run": {add + " --dry-run", []any{api.NodeChangeResult{Plan: plan, After: adding}}, 0,
			[]string{`"dryRun":true`, "12 (1.5 GiB), in about 1m30s", "unknown", "Nothing has changed"}},
		"add": {add, []any{applied(adding)}, 0, []string{`{"action":"add","name":"db-3","address":"127.0.0.1:7403"}`,
			"tandem-node --name db-3 --join db-0=127.0.0.1:7400,db-1=127.0.0.1:7401,db-2=127.0.0.1:7402 " +
				"--listen 127.0.0.1:7403 --data DIR\n"}},
		"other settings": {add, []any{applied(unusual)}, 0, []string{"--cluster blue --shards 48 --certs DIR"}},
		"drain": {"drain db-3", []any{applied(draining)}, 0,
			[]string{`{"action":"drain","node":"db-3"}`, "Only when the operation has finished, and"}},
		"same name": {"replace db-1 db-1=127.0.0.1:7401", []any{applied(clusterOf(1, nil, three...))}, 0,
			[]string{"set the address of db-1", "empty data directory", "--join db-0=127.0.0.1:7400,db-2="}},
		"set-address": {"set-address db-1 localhost:1", []any{applied(clusterOf(1, nil, three...))}, 0,
			[]string{`{"action":"set-address","node":"db-1","address":"localhost:1"}`, "with its data directory"}},

		"watch a drain": {"drain db-3 --wait", []any{applied(draining), drained, gone}, 0,
			[]string{"db-3 can be stopped and its data directory deleted"}},
		"a handover after a drain": {"drain db-3 --wait", []any{applied(draining), drained, kept, gone}, 0,
			[]string{"db-3 can be stopped and its data directory deleted"}},
		"a drained node is needed": {"drain db-3 --wait",
			append([]any{applied(draining), drained}, slices.Repeat([]any{kept}, settlePolls)...), 0,
			[]string{"but keep its data directory:\n- why\n  to do: this\nCheck again"}},
		"a refused list": {"drain db-3 --wait", []any{applied(draining), drained, 400}, 0,
			[]string{"cannot say whether the data directory of db-3 is still needed. Keep it until"}},
		"finished at once": {"cancel", []any{applied(drained)}, 0, []string{`nodes list --removed" says whether`}},
		"list removed":     {"list --removed", []any{kept}, 0, []string{"db-3 has left the cluster, but keep"}},
		"none is known":    {"list --removed", []any{drained}, 0, []string{"any removed node that is not listed until"}},
		"watch past an extension": {"drain db-3 --wait",
			[]any{applied(draining), extended, clusterOf(3, nil, "db-0", "db-2", "db-4"), gone}, 0,
			[]string{"replace db-1 and db-3 with db-4", "stalled: why\n  to do: this", "Finished: drain db-3"}},
		"no wait": {add + " --no-wait", []any{applied(adding)}, 0, []string{"Follow the operation"}},
		"watch past an outdated state": {add + " --wait",
			[]any{applied(adding), clusterOf(0, nil, three...), stalled, clusterOf(2, nil, four...)}, 0,
			[]string{"stalled: the disk is full", "Finished: add db-3"}},
		"watch past a restart": {"list --watch", []any{adding, http.StatusInternalServerError, hangUp,
			clusterOf(2, nil, four...)}, 0, []string{"retrying", "Finished: add db-3"}},
		"cancelled": {add + " --wait", []any{applied(adding), undoing, clusterOf(3, nil, three...), gone}, exitCancelled,
			[]string{"undo add db-3", "Cancelled: add db-3", "db-3 can be stopped"}},
		"cancelled between two polls": {"list --watch", []any{adding, clusterOf(3, nil, three...), gone}, exitCancelled, nil},
		"watch a cancellation": {"cancel --wait", []any{applied(undoing), clusterOf(3, nil, three...), gone}, 0,
			[]string{"Finished: undo add db-3", "db-3 can be stopped"}},
		"the joiner is replaced": {"list --watch", []any{adding, superseded, withOther, gone}, 0,
			[]string{"changed by a later command", "db-3 can be stopped", "db-4 is in service"}},
		"replaced between two polls": {"list --watch", []any{adding, withOther, gone}, 0, nil},
		"replaced, then cancelled": {"list --watch", []any{adding, superseded, clusterOf(3, nil, three...), gone},
			exitCancelled, nil},
		"drained, then added again": {"list --watch", []any{draining, adding, clusterOf(3, nil, four...)}, 0, nil},

		"the joiner is opening": {"list", []any{opening}, 0, []string{"joining  starting", "left\nFollow the"}},
		"nothing to watch":      {"list --watch", []any{clusterOf(0, nil, three...)}, 0, []string{"No operation"}},
		"token revoked":         {"list --watch", []any{adding, 401}, exitDenied, []string{"stopped watching, but"}},

		"invalid":     {add, []any{400}, command.Failed, []string{"because"}},
		"refused":     {add, []any{409}, exitConflict, []string{"because"}},
		"wrong role":  {add, []any{403}, exitDenied, []string{"--token"}},
		"unavailable": {add, []any{503}, ExitUnreachable, []string{"because"}},
		"no response": {add, []any{hangUp}, ExitUnreachable, []string{"may have been made"}},
		"no gateway":  {"list", []any{struct{}{}}, ExitUnreachable, []string{"not a gateway"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			code, out, log, sent := commandAgainst(t, "nodes", c.args, c.responses...)

			all := sent + "\n" + out + log
			if code != c.code || strings.Contains(all, "\x1b") || strings.Contains(out, "Cancelled") != (code == 2) {
				t.Errorf("exit code %d, want %d:\n%s", code, c.code, all)
			}
			for _, want := range c.want {
				if !strings.Contains(all, want) {
					t.Errorf("want %q in:\n%s", want, all)
				}
			}
		})
	}
}

func TestProgressDoesNotFollowTheEstimatedSizes(t *testing.T) {
	t.Parallel()
	before := api.NodeOperation{Kind: "add", Joining: "db-3", MovesDone: 3, MovesLeft: 9, BytesDone: 2 << 20,
		BytesLeft: 4 << 20}
	flushed := before
	flushed.BytesDone, flushed.BytesLeft = 100<<10, 200<<10

	if got, want := progressLine(&flushed), progressLine(&before); got != want {
		t.Errorf("got %q after a flush, want still %q", got, want)
	}
}

func TestNodesPrintsOnlyJSONToStandardOutput(t *testing.T) {
	t.Parallel()
	adding := clusterOf(1, &api.NodeOperation{Kind: "add", Joining: "db-3"}, "db-0", "db-3")

	code, out, log, _ := commandAgainst(t, "nodes", "add db-3=127.0.0.1:7403 --wait -o json", applied(adding), adding,
		clusterOf(2, nil, "db-0", "db-3"))
	if code != 0 || strings.Count(out, "\n") != 3 || !strings.Contains(log, "tandem-node --name db-3") {
		t.Errorf("exit code %d:\n%s%s", code, out, log)
	}
	for line := range strings.Lines(out) {
		if !json.Valid([]byte(line)) {
			t.Errorf("not JSON: %s", line)
		}
	}
}

func TestSignalWhileWaitingSaysThatTheWorkContinues(t *testing.T) {
	t.Parallel()
	draining := clusterOf(1, &api.NodeOperation{Kind: "drain", Leaving: "db-3"}, "db-0", "db-3")

	for _, line := range []string{"nodes drain db-3 --wait", "purge"} {
		waiting := make(chan struct{}, 1)
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if body, _ := io.ReadAll(r.Body); bytes.Contains(body, []byte("drain")) {
				_ = json.NewEncoder(w).Encode(applied(draining))
				return
			}
			waiting <- struct{}{}
			<-r.Context().Done()
		}))
		t.Cleanup(server.Close)

		command, said := startCommand(t, "unlimited", append(strings.Fields(line), "--gateway", server.URL)...)
		select {
		case <-waiting:
		case <-time.After(ample):
			t.Fatalf("%s does not wait", line)
		}
		_ = command.Process.Signal(syscall.SIGTERM)
		if _ = command.Wait(); command.ProcessState.Exited() || !strings.Contains(said.String(), "continues") {
			t.Errorf("%s: got %v, want a note and death by the signal: %s", line, command.ProcessState, said)
		}
	}
}

func TestWaitExcludesItsOpposites(t *testing.T) {
	t.Parallel()
	gateway := newMockFeed(t).url

	for _, line := range []string{"nodes cancel --no-wait", "nodes cancel --dry-run", "index create email --no-wait"} {
		expectUsageError(t, "can't be used together", append(strings.Fields(line), "--wait", "--gateway", gateway)...)
	}
}

func TestAMovedNodeIsListedWhereItResponds(t *testing.T) {
	moved := api.ClusterNode{Name: "db-0", Address: "old:1", ReachedAt: "new:1", Up: true}
	got := nodesTable(api.ClusterNodes{Nodes: []api.ClusterNode{moved}})
	for _, want := range []string{"db-0  new:1", "recorded at old:1", "nodes set-address db-0 new:1\n"} {
		if !strings.Contains(got, want) {
			t.Errorf("got %s, want %q", got, want)
		}
	}
}

func TestAStragglerThatDoesNotRespondIsNotListedAsDead(t *testing.T) {
	sick := api.ClusterNode{Name: "db-0", Late: &api.Lateness{Symptom: api.LateNetwork}}
	got := nodesTable(api.ClusterNodes{Nodes: []api.ClusterNode{sick}})
	if !strings.Contains(got, " late ") || strings.Contains(got, "dead") {
		t.Errorf("got %s", got)
	}
}
