package e2e

import (
	"bufio"
	"cmp"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/bench/check"
	"tandem/bench/report"
	"tandem/cli/dev"
	"tandem/internal/slow"
)

// started is a running bench process.
type started struct {
	cmd   *exec.Cmd
	lines *bufio.Reader // its output
	far   *os.File      // the read end of the output pipe
	root  string        // the directory for everything that it creates
}

// startBench starts bench with its output in a pipe.
func startBench(t *testing.T, root string, command ...string) started {
	t.Helper()
	return startBenchWithStderr(t, root, nil, command...)
}

// startBenchWithStderr starts bench with its standard error going to errors, or to the output pipe if errors is nil.
func startBenchWithStderr(t *testing.T, root string, errors *os.File, command ...string) started {
	t.Helper()
	succeed(t, buildAll())
	far, near, err := os.Pipe()
	succeed(t, err)
	defer near.Close()
	s := started{exec.Command(command[0], command[1:]...), bufio.NewReader(far), far, root}
	s.cmd.Stdout, s.cmd.Stderr = near, cmp.Or(errors, near)
	s.cmd.Env = append(os.Environ(), "TMPDIR="+root)
	if err = s.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = s.cmd.Process.Kill()
		_ = s.cmd.Wait()
		_ = far.Close()
		for _, pid := range s.children() {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	})
	return s
}

// children returns the processes that log into a directory under s.root.
func (s started) children() []int {
	all := []int{}
	_ = filepath.WalkDir(s.root, func(path string, entry os.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			all = append(all, dev.LoggingInto(path)...)
		}
		return nil
	})
	return all
}

// until reads the output up to the first line that contains word.
func (s started) until(t *testing.T, word string) {
	t.Helper()
	output := ""
	for !strings.Contains(output, word) {
		line, err := s.lines.ReadString('\n')
		if output += line; err != nil {
			t.Fatalf("%q did not appear in the output (read error: %v): %s", word, err, output)
		}
	}
}

// end waits for bench to exit. It returns the exit code (-1 if a signal killed it) and the remaining output.
func (s started) end(t *testing.T) (int, string) {
	t.Helper()
	rest := make(chan string, 1)
	go func() {
		text, _ := io.ReadAll(s.lines)
		rest <- string(text)
	}()
	ended := make(chan struct{})
	go func() {
		_ = s.cmd.Wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-time.After(patience):
		t.Fatal("bench did not exit")
	}
	return s.cmd.ProcessState.ExitCode(), <-rest
}

// alone waits until all child processes have exited.
func (s started) alone(t *testing.T) {
	t.Helper()
	for end := time.Now().Add(patience); len(s.children()) > 0; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("processes still running: %v", s.children())
		}
	}
}

// kept checks that a report was written, and that its verdict says "ended early" if and only if early is set.
func (s started) kept(t *testing.T, early bool) {
	t.Helper()
	var r report.Report
	text, err := os.ReadFile(filepath.Join(s.root, "report.json"))
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil || strings.Contains(r.Verdict.Summary, "ended early") != early {
		t.Errorf("report.json: got error %v and verdict %+v, want ended early = %v", err, r.Verdict, early)
	}
}

// ownRun returns the command line of a run that starts its own cluster and continues until it is stopped.
func ownRun(root string, more ...string) []string {
	return append([]string{filepath.Join(binaries, "bench"), "run", "--cluster", "--bin", binaries, "--out", root,
		"--rate", "50", "--duration", "10m", "--records", "50"}, more...)
}

func TestInterruptedRunShutsDownCleanly(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	hangUp := func(s started) error { return s.cmd.Process.Signal(syscall.SIGHUP) }
	for name, c := range map[string]struct {
		more []string
		when string // the output to wait for before calling end
		end  func(s started) error
	}{
		"hangup":                {nil, " run ", hangUp},
		"hangup while it loads": {[]string{"--records", "3000000"}, " load ", hangUp},
		"SIGTERM":               {nil, " run ", func(s started) error { return s.cmd.Process.Signal(syscall.SIGTERM) }},
		"output is closed":      {nil, " run ", func(s started) error { return s.far.Close() }},
		"few operations":        {[]string{"--rate", "0.01", "--duration", "1h"}, " load ", hangUp},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			s := startBench(t, dir, ownRun(dir, c.more...)...)
			s.until(t, c.when)
			succeed(t, c.end(s))
			if code, text := s.end(t); code != check.ExitUsage {
				t.Errorf("got exit code %d, want ExitUsage: %s", code, text)
			}
			if left := s.children(); len(left) > 0 {
				t.Errorf("processes still running: %v", left)
			}
			s.kept(t, true)
		})
	}
}

func TestNoProcessOutlivesBench(t *testing.T) {
	slow.Test(t, "starts nine clusters, mostly to test bench itself")
	t.Parallel()
	bench := func(args ...string) func(string) []string {
		return func(root string) []string {
			command := []string{filepath.Join(binaries, "bench")}
			for _, arg := range args {
				command = append(command, strings.ReplaceAll(arg, "ROOT", root))
			}
			return command
		}
	}
	run := func(root string) []string { return ownRun(root) }
	chaos := bench("chaos", "--bin", binaries, "--out", "ROOT", "--records", "50")
	cluster := func(root string) []string {
		port := freePorts(t, 4)
		return []string{filepath.Join(binaries, "tandem"), "dev", "--dir", root + "/c", "--http",
			net.JoinHostPort("127.0.0.1", strconv.Itoa(port)), "--port", strconv.Itoa(port + 1)}
	}
	space := bench("space", "--bin", binaries, "--dir", "ROOT/s", "--users", "100000000")
	micro := bench("micro", "--bin", binaries, "--nodes", "3", "--operations", "100000")
	for name, c := range map[string]struct {
		command func(root string) []string
		sign    []syscall.Signal
		code    int
	}{
		"run, killed":        {run, []syscall.Signal{syscall.SIGKILL}, -1},
		"run, SIGQUIT":       {run, []syscall.Signal{syscall.SIGQUIT}, -1},
		"run, Ctrl-C twice":  {run, []syscall.Signal{syscall.SIGINT, syscall.SIGINT}, check.ExitUsage},
		"chaos, hangup":      {chaos, []syscall.Signal{syscall.SIGHUP, syscall.SIGHUP}, check.ExitUsage},
		"chaos, killed":      {chaos, []syscall.Signal{syscall.SIGKILL}, -1},
		"tandem dev, hangup": {cluster, []syscall.Signal{syscall.SIGHUP}, check.ExitPass},
		"tandem dev, killed": {cluster, []syscall.Signal{syscall.SIGKILL}, -1},
		"space, hangup":      {space, []syscall.Signal{syscall.SIGHUP}, check.ExitUsage},
		"micro, hangup":      {micro, []syscall.Signal{syscall.SIGHUP}, check.ExitUsage},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			root, err := filepath.EvalSymlinks(t.TempDir())
			succeed(t, err)
			if err = buildAll(); err != nil {
				t.Fatal(err)
			}
			s := startBench(t, root, c.command(root)...)
			for end := time.Now().Add(patience); len(s.children()) < 4; time.Sleep(5 * time.Millisecond) {
				if time.Now().After(end) {
					t.Fatal("no cluster was started")
				}
			}
			if c.code == check.ExitPass { // this exit code needs a cluster that is already serving
				s.until(t, "Ctrl-C stops all")
			}
			if len(c.sign) > 1 && c.sign[0] == syscall.SIGINT {
				s.until(t, " run ")
				for _, pid := range s.children() {
					_ = syscall.Kill(pid, syscall.SIGSTOP) // keeps the children from shutting down gracefully
				}
				s.until(t, " run ") // by now, requests are waiting for the gateway
			}
			for i, sign := range c.sign {
				succeed(t, s.cmd.Process.Signal(sign))
				if len(c.sign) > 1 && sign == syscall.SIGINT && i == 0 {
					s.until(t, "once more") // wait until bench has handled the first SIGINT, or the two could be merged
				}
			}
			if code, text := s.end(t); code != c.code || strings.Contains(text, "exited unexpectedly") {
				t.Errorf("got exit code %d, want %d and no report of a crash: %s", code, c.code, text)
			}
			s.alone(t)
			if left, _ := filepath.Glob(filepath.Join(root, "tandem-micro-*")); len(left) > 0 {
				t.Errorf("temporary directories were not removed: %v", left)
			}
		})
	}
}

// A stalled reader of standard error blocks neither a run nor its shutdown.
func TestStalledStderrReaderDoesNotBlockARun(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	asked := make(chan struct{}, 1)
	store := &fakeStore{wait: func(n int) {
		if n == 30 {
			close(asked)
		}
	}}
	reader, writer := fullPipe(t)
	defer reader.Close()
	dir := t.TempDir()
	s := startBenchWithStderr(t, dir, writer, filepath.Join(binaries, "bench"), "run", "--target", store.serve(t), "--out", dir,
		"--rate", "50", "--duration", "10m", "--records", "10")
	writer.Close()
	<-asked
	succeed(t, s.cmd.Process.Signal(syscall.SIGTERM))
	if code, text := s.end(t); code != check.ExitUsage || !strings.Contains(text, "ended early") {
		t.Errorf("got exit code %d, want ExitUsage and a report that the run ended early: %s", code, text)
	}
	s.kept(t, true)
}

// If SIGHUP is ignored at startup, as under nohup, it does not stop the run.
func TestIgnoredHangupStaysIgnored(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	target, dir := new(fakeStore).serve(t), t.TempDir()
	s := startBench(t, dir, "sh", "-c", `trap "" HUP; exec "$@"`, "sh", filepath.Join(binaries, "bench"), "run",
		"--target", target, "--out", dir, "--rate", "50", "--duration", "2s", "--records", "10")
	s.until(t, " run ")
	succeed(t, s.cmd.Process.Signal(syscall.SIGHUP))
	if code, text := s.end(t); code == check.ExitUsage {
		t.Errorf("got exit code %d, want the run to complete: %s", code, text)
	}
	s.kept(t, false)
}

// Commands that start no cluster also exit early on a signal, whatever they are waiting for.
func TestCommandsWithoutAClusterStopOnASignal(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	asked, release := make(chan string, 1<<16), make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked <- strings.Split(r.URL.Path, "/")[1]
		if r.Method == "GET" {
			w.Header().Set("X-Total-Count", "1000")
			w.Header().Set("Link", `</api/user?after=x&limit=1>; rel="next"`)
			_, _ = io.WriteString(w, "[]")
			time.Sleep(10 * time.Millisecond)
			return
		}
		<-release
	}))
	defer server.Close()
	defer close(release)
	node := emptyNode(t, func() { asked <- "verify" })
	data := t.TempDir()
	succeed(t, os.MkdirAll(filepath.Join(data, "db-0"), 0o755))
	succeed(t, os.WriteFile(filepath.Join(data, "db-0", "file"), nil, 0o644))
	for name, args := range map[string][]string{ // each command has its own URL path
		"fill":   {"fill", "--target", server.URL + "/fill", "--users", "100"},
		"space":  {"space", "--target", server.URL + "/space", "--dir", data},
		"verify": {"verify", "--nodes", "a=" + node + ",b=" + node, "--wait", "1h"},
	} {
		t.Run(name, func(t *testing.T) {
			s := startBench(t, t.TempDir(), append([]string{filepath.Join(binaries, "bench")}, args...)...)
			for <-asked != name {
			}
			succeed(t, s.cmd.Process.Signal(syscall.SIGHUP))
			if code, text := s.end(t); code != check.ExitUsage || !strings.Contains(text, "ended early") {
				t.Errorf("got exit code %d, want ExitUsage and a report that the command ended early: %s", code, text)
			}
		})
	}
}
