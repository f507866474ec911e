package cli

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// purgeAgainst runs "tandem purge" against a server that sends the given responses in order. A number stands for an
// HTTP status code.
func purgeAgainst(t *testing.T, responses []any, flags ...string) (code int, output string) {
	t.Helper()
	queue, paths := make(chan any, len(responses)), make(chan string, len(responses)+1)
	for _, r := range responses {
		queue <- r
	}
	close(queue)

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		paths <- r.Method + " " + r.URL.Path
		switch next := (<-queue).(type) {
		case int:
			w.WriteHeader(next)
		default:
			fmt.Fprint(w, next)
		}
	}))
	defer server.Close()

	out := bytes.Buffer{}
	code = runCommand("purge", append([]string{"--gateway", server.URL}, flags...), nil, &out, &out)

	if len(paths) != len(responses) {
		t.Errorf("%d requests, expected %d", len(paths), len(responses))
	}
	for first := <-paths; len(paths) > 0; {
		if path := <-paths; path != first {
			t.Errorf("%s after %s", path, first)
		}
	}

	return code, out.String()
}

func purgeStates(a, b string) string {
	return fmt.Sprintf(`{"nodes":[{"name":"db-0","state":%q},{"name":"db-1","state":%q,"detail":"why"}]}`, a, b)
}

func withAggregator(state string) string {
	return `{"nodes":[{"name":"db-0","state":"purged"}],"aggregators":[{"name":"aggregator-0","state":` + state + `}]}`
}

func TestPurgeCommandOutcomes(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		responses []any
		flags     []string
		code      int
		want      string
	}{
		"a node stops after its purge, and one request fails": {
			[]any{purgeStates("purged", "running"), 503, purgeStates("unreachable", "purged")}, nil, 0, "2 of 2 nodes purged"},
		"a node is down":     {[]any{purgeStates("purged", "unreachable")}, nil, 1, "db-1  unreachable  why"},
		"a node fails":       {[]any{purgeStates("purged", "failed")}, []string{"-o", "json"}, 1, `"state":"failed"`},
		"the time is up":     {[]any{purgeStates("purged", "running")}, []string{"--wait", "0s"}, 1, "1 of 2 nodes purged"},
		"a set-aside store":  {[]any{`{"nodes":[{"name":"db-0","state":"purged","notCovered":["data/x"]}]}`}, nil, 2, "data/x\n\n1 of 1 nodes purged, except"},
		"a slow aggregator":  {[]any{withAggregator(`"running"`), withAggregator(`"purged"`)}, nil, 0, "1 of 1 nodes purged\n"},
		"a dead aggregator":  {[]any{withAggregator(`"unreachable"`)}, nil, 2, "aggregator-0  unreachable"},
		"one that is behind": {[]any{withAggregator(`"running"`)}, []string{"--wait", "0s"}, 2, "aggregator-0  running"},
		"a topic":            {[]any{withAggregator(`"purged","notCovered":["Users"]`)}, nil, 2, "deleted users: Users"},
		"the wrong role":     {[]any{403}, nil, 3, "--token"},
		"an unknown route":   {[]any{404}, nil, 3, "404"},
		"no gateway":         {[]any{"{}"}, nil, 3, "is not a gateway"},
	} {
		if code, output := purgeAgainst(t, c.responses, c.flags...); code != c.code || !strings.Contains(output, c.want) {
			t.Errorf("%s: exit code %d, expected %d and %q in:\n%s", name, code, c.code, c.want, output)
		}
	}
}
