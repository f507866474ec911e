package e2e

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/bench/check"
	"tandem/internal/slow"
)

// startSlowServer starts a server that delays every response, and returns its URL.
func startSlowServer(t *testing.T, after time.Duration) string {
	t.Helper()
	f := &fakeStore{wait: func(int) { time.Sleep(after) }}
	return f.serve(t)
}

func TestOwnFileLimitIsNotBlamedOnTheTarget(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	dir := t.TempDir()
	run := []string{"sh", "-c", `ulimit -n 32; exec "$@"`, "sh", filepath.Join(binaries, "bench"), "run",
		"--target", startSlowServer(t, 100*time.Millisecond), "--out", dir}
	short := []string{"--rate", "300", "--duration", "2s", "--records", "20", "--quiet"}
	s := startBench(t, dir, slices.Concat(run, short)...)
	if code, text := s.end(t); code != check.ExitLagged || !strings.Contains(text, "ulimit -n") {
		t.Errorf("got exit code %d, want ExitLagged and a mention of ulimit -n: %s", code, text)
	}
	s = startBench(t, dir, slices.Concat(run, []string{"--connections", "100"})...)
	if code, text := s.end(t); code != check.ExitUsage || !strings.Contains(text, "at most 16 connections") {
		t.Errorf("got exit code %d, want ExitUsage and a limit of 16 connections: %s", code, text)
	}
}

// bench ignores a proxy set in the environment. The target is 0.0.0.0, which reaches this machine. A loopback address
// would prove nothing, because Go never sends requests for one through a proxy.
func TestProxyInEnvironmentIsIgnored(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusBadGateway)
	}))
	defer proxy.Close()
	target := strings.Replace(startSlowServer(t, 0), "127.0.0.1", "0.0.0.0", 1)
	env := []string{"HTTP_PROXY=" + proxy.URL}
	if code, out := runBenchWith(t, env, "fill", "--users", "100", "--target", target); code != check.ExitPass {
		t.Errorf("got exit code %d, want the target to be reached directly: %s", code, out)
	}
}
