package e2e

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/cli/dev"
	"tandem/internal/slow"
)

// runBench runs the bench binary and returns its exit code and output.
func runBench(t *testing.T, args ...string) (int, string) {
	t.Helper()
	return runBenchWith(t, nil, args...)
}

// runBenchWith is runBench with further entries in the environment, which the clusters that bench starts inherit.
func runBenchWith(t *testing.T, env []string, args ...string) (int, string) {
	t.Helper()
	succeed(t, buildAll())

	command := exec.Command(filepath.Join(binaries, "bench"), args...)
	command.Env = append(os.Environ(), env...)
	out, err := command.CombinedOutput()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	if exit != nil {
		return exit.ExitCode(), string(out)
	}
	return 0, string(out)
}

func TestProgramsPrintTheirVersion(t *testing.T) {
	t.Parallel()
	succeed(t, buildAll())
	for _, name := range []string{"node", "gateway", "bench"} {
		out, err := exec.Command(filepath.Join(binaries, name), "--version").Output()
		if err != nil || !strings.HasPrefix(string(out), name+" v") || !strings.Contains(string(out), runtime.Version()) {
			t.Errorf("%s --version: got %q, %v; want the program's name, its version and the Go version", name, out, err)
		}
	}
}

func TestUsageErrorsExitWithCode1(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{{"run", "--rate", "often"}, {"run", "--mix", "z"}, {"dance"},
		{"run", "--fault", "kill db-1 at 1s"}, {"verify", "--nodes", "x"},
		{"run", "--target", "http://127.0.0.1:1", "--settle", "1ms", "--out", t.TempDir()}} {
		if code, out := runBench(t, args...); code != check.ExitUsage || out == "" {
			t.Errorf("%v: got exit code %d, want ExitUsage with a message: %s", args, code, out)
		}
	}
}

// TestARunOnAClusterOfItsOwn allows late responses, because the machine may be busy, but no failed ones.
// On a starved machine, bench sends all overdue requests at once. A single-threaded gateway treats a burst of 250 as
// overload and rejects some, so the test schedules fewer than that in total.
func TestARunOnAClusterOfItsOwn(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	code, out := runBench(t, "run", "--cluster", "--bin", binaries, "--out", dir, "--duration", "3s", "--rate", "75",
		"--records", "300", "--timeout", "20s", "--budget", "15s",
		"--max-stall", "15s", "--fault", "pause db-1 at 1s for 30ms; cut db-0 to db-1 at 1.5s for 30ms")
	if code != check.ExitPass || !strings.Contains(out, "0 not linearizable") ||
		!strings.Contains(out, "each is listed once") {
		log, _ := os.ReadFile(filepath.Join(dir, "cluster", "gateway.log")) // it says why a request failed
		t.Errorf("got exit code %d, want ExitPass, linearizable histories and a complete list: %s\n%s", code, out, log)
	}
	for _, name := range []string{"report.html", "report.json", "latency.hgrm"} {
		if info, err := os.Stat(filepath.Join(dir, name)); err != nil || info.Size() < 1000 {
			t.Errorf("%s is missing or smaller than 1000 bytes (error: %v)", name, err)
		}
	}
	if left := dev.Running(filepath.Join(dir, "cluster")); len(left) > 0 {
		t.Errorf("processes still running: %v", left)
	}
}

// This runs alone, because no request may fail.
func TestShortChaosRun(t *testing.T) {
	slow.Test(t, "tests bench itself")
	code, out := runBench(t, "chaos", "--bin", binaries, "--out", t.TempDir(), "--each", "1", "--records", "200",
		"--rate", "150", "--quiet")
	if code != check.ExitPass || !strings.Contains(out, "PASS") || !strings.Contains(out, "both replicas of each are equal") {
		t.Errorf("got exit code %d, want ExitPass and equal digests: %s", code, out)
	}
}

// Wrong responses and the unexpected exit of a process both result in check.ExitWrong.
func TestExitCodeOfIncorrectResults(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	t.Run("a server that loses updates", func(t *testing.T) {
		store, forget := &fakeStore{}, map[string]string{"PUT": "lost"}
		store.inject = func(_ *fakeStore, _ int, r *http.Request) string { return forget[r.Method] }
		code, out := runBench(t, "run", "--target", store.serve(t), "--out", t.TempDir(),
			"--rate", "100", "--duration", "1s", "--records", "20", "--quiet")
		if code != check.ExitWrong || !strings.Contains(out, "FAIL: ") {
			t.Errorf("got exit code %d, want ExitWrong: %s", code, out)
		}
	})
	t.Run("a node that dies", func(t *testing.T) {
		t.Parallel()
		dir := t.TempDir()
		s := startBench(t, dir, ownRun(dir, "--duration", "2s")...)
		s.until(t, " run ")
		for _, f := range dev.Running(filepath.Join(dir, "cluster")) {
			if f.Name == "db-1" {
				_ = syscall.Kill(f.PID, syscall.SIGKILL)
			}
		}
		if code, out := s.end(t); code != check.ExitWrong || !strings.Contains(out, "exited unexpectedly") {
			t.Errorf("got exit code %d, want ExitWrong and a report of the exit: %s", code, out)
		}
	})
}

// fakeNode starts a text protocol server that looks up its responses in a map, and returns its address.
func fakeNode(t *testing.T, responses map[string]string) string {
	t.Helper()
	return listenNode(t, func(line string) string {
		if strings.HasPrefix(line, "VERIFY") { // by default, the shard has no indexes
			return cmp.Or(responses[line], "{}")
		}
		return responses[line]
	})
}

// emptyNode starts a text protocol server that calls the function told for each request, and responds with an empty
// line.
func emptyNode(t *testing.T, told func()) string {
	t.Helper()
	return listenNode(t, func(string) string { told(); return "" })
}

// listenNode starts a server that responds to one line of text per connection, and returns its address.
func listenNode(t *testing.T, response func(line string) string) string {
	t.Helper()
	listen, err := net.Listen("tcp", "127.0.0.1:0")
	succeed(t, err)
	t.Cleanup(func() { listen.Close() })
	go func() {
		for {
			conn, err := listen.Accept()
			if err != nil {
				return
			}
			line, _ := bufio.NewReader(conn).ReadString('\n')
			fmt.Fprintln(conn, response(strings.TrimSpace(line)))
			conn.Close()
		}
	}()
	return listen.Addr().String()
}

func TestDifferingReplicasAreFound(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	view := `[{"shard":0,"epoch":7,"leader":"db-0","backup":"db-1","inSync":true}]`
	good := `{"shard":0,"role":"leader","users":5,"epoch":7,"lsn":9,"digest":"abc"}`
	backup, zero, three := strings.Replace(good, "leader", "backup", 1), `[{"shard":0}]`, `[{"shard":0},{"shard":3}]`
	for _, c := range []struct {
		name, other, view, shards string
		equal, synced             bool
	}{
		{"equal", backup, view, zero, true, true},
		{"another digest", strings.Replace(backup, "abc", "abd", 1), view, zero, false, true},
		{"another position", strings.Replace(backup, `"lsn":9`, `"lsn":8`, 1),
			strings.Replace(view, "true", "false", 1), zero, false, false},
		{"another view", `{"error":"x"}`, strings.Replace(view, "7", "8", 1), zero, false, false},
		{"two leaders", good, view, zero, false, true},
		{"shards without a replica", backup, view, three, false, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			addrs := []string{fakeNode(t, map[string]string{"SHARDS": c.shards, "DIGEST 0": good, "DIGEST 3": good,
				"VIEW": view, "UNIQUE LIST": "{}"}), fakeNode(t, map[string]string{"SHARDS": c.shards,
				"DIGEST 0": c.other, "DIGEST 3": backup, "VIEW": c.view, "UNIQUE LIST": "{}"})}
			if d := check.Replicas(addrs, 50*time.Millisecond); d.Err != nil || (len(d.Unequal) == 0) != c.equal ||
				!strings.Contains(check.ReplicaText(d), map[bool]string{true: "are equal", false: "DIFFER"}[c.equal]) {
				t.Errorf("got %+v, want equal = %v", d, c.equal)
			}
			if err := cluster.AwaitSync(addrs, 50*time.Millisecond); (err == nil) != c.synced {
				t.Errorf("AwaitSync: got error %v, want in sync = %v", err, c.synced)
			}
			code, text := runBench(t, "verify", "--wait", "50ms", "--nodes", "a="+addrs[0]+",b="+addrs[1])
			if want := map[bool]int{true: check.ExitPass, false: check.ExitWrong}[c.equal]; code != want {
				t.Errorf("bench verify: got exit code %d, want %d: %s", code, want, text)
			}
		})
	}
}
