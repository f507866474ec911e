package cli

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"tandem/wire/api"
)

// pipedChanges is "tandem changes --follow" in a process of its own, with a pipe as its output.
type pipedChanges struct {
	*exec.Cmd
	pipe *os.File // the end that reads
	log  *bytes.Buffer
	more chan struct{} // each value makes the feed send one more batch
}

// numberedLine is the only line of the batch whose token is n.
func numberedLine(n int) string {
	return fmt.Sprintf(`{"op":"reset","n":%d,"padding":"%s"}`+"\n", n, strings.Repeat("x", 1000))
}

// startPipedChanges follows a feed that sends some batches at once. The shell runs setUp first.
func startPipedChanges(t *testing.T, batches int, setUp string) pipedChanges {
	p := pipedChanges{log: new(bytes.Buffer), more: make(chan struct{}, 1)}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(api.ShardsHeader, "1")
		n, _ := strconv.Atoi(r.URL.Query().Get("since"))

		for r.Context().Err() == nil {
			fmt.Fprintf(w, `{"op":"checkpoint","token":"%d"}`+"\n", n)
			w.(http.Flusher).Flush()
			if n >= batches {
				select {
				case <-p.more:
				case <-time.After(100 * time.Millisecond):
					continue
				}
			}
			n++
			fmt.Fprint(w, numberedLine(n))
		}
	}))
	t.Cleanup(server.Close)

	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	_ = r.SetReadDeadline(time.Now().Add(time.Minute))

	p.pipe, p.Cmd = r, exec.Command("sh", "-c", setUp+` exec "$0" -test.run '^TestCommandProcess$'`, os.Args[0])
	p.Env = append(os.Environ(), commandVariable+"=changes\n--follow\n--gateway\n"+server.URL)
	p.Stdout, p.Stderr = w, p.log

	// A child inherits an ignored signal, as when the tests run under nohup, but not a caught one.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = p.Process.Kill()
		r.Close()
	})
	return p
}

// expectLine reads exactly the line of batch n.
func (p pipedChanges) expectLine(t *testing.T, n int) {
	t.Helper()
	got := make([]byte, len(numberedLine(n)))
	if _, err := io.ReadFull(p.pipe, got); string(got) != numberedLine(n) {
		t.Fatalf("got %.40q and %v, want line %d", got, err, n)
	}
}

// token waits for the command to exit with 0, and returns the token that it printed.
func (p pipedChanges) token(t *testing.T) int {
	t.Helper()
	defer time.AfterFunc(time.Minute, func() { _ = p.Process.Kill() }).Stop()

	err := p.Wait()
	found := regexp.MustCompile(`--since (\d+)`).FindStringSubmatch(p.log.String())
	if err != nil || found == nil {
		t.Fatalf("got %v and %q, want exit code 0 and a token", err, p.log)
	}
	n, _ := strconv.Atoi(found[1])
	return n
}

func TestChangesStopsOnEverySignal(t *testing.T) {
	t.Parallel()
	for _, s := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP} {
		p := startPipedChanges(t, 1, "")
		p.expectLine(t, 1)
		_ = p.Process.Signal(s)
		if got := p.token(t); got != 1 {
			t.Errorf("%v: got the token %d, want 1", s, got)
		}
	}
}

func TestChangesSurvivesAHangupUnderNohup(t *testing.T) {
	t.Parallel()
	p := startPipedChanges(t, 1, `trap "" HUP;`)
	p.expectLine(t, 1)
	_ = p.Process.Signal(syscall.SIGHUP)

	for n := 2; n < 10; n++ {
		p.more <- struct{}{}
		p.expectLine(t, n)
	}
}

func TestChangesEndsWithItsReader(t *testing.T) {
	t.Parallel()
	// With one batch the command is idle when the reader leaves. With more, the pipe has lines that nobody has read.
	for _, batches := range []int{1, 5, 2000} {
		for _, isInterrupted := range []bool{false, true} {
			p := startPipedChanges(t, batches, "")
			p.expectLine(t, 1)
			if isInterrupted { // as by Ctrl-C
				_ = p.Process.Signal(syscall.SIGINT)
			}
			p.pipe.Close()
			if err := p.Wait(); err != nil || strings.Contains(p.log.String(), "--since") {
				t.Errorf("%d batches: got %v and %q, want exit code 0 and no token", batches, err, p.log)
			}
		}
	}
}

func TestChangesStopsWhileItsPipeIsFull(t *testing.T) {
	t.Parallel()
	p := startPipedChanges(t, 2000, "")
	p.expectLine(t, 1)

	// Wait until the pipe has been filled.
	for before, held := -1, 0; held == 0 || held != before; time.Sleep(200 * time.Millisecond) {
		before = held
		held, _ = unix.IoctlGetInt(int(p.pipe.Fd()), unix.TIOCINQ)
	}
	_ = p.Process.Signal(syscall.SIGTERM)

	for n, last := 2, p.token(t); n <= last; n++ {
		p.expectLine(t, n)
	}
	if rest, _ := io.ReadAll(p.pipe); len(rest) > 0 {
		t.Errorf("got %.40q after the token's line, want nothing", rest)
	}
}

func TestAClosedPipeEndsACommandThatHasNothingLeftToSave(t *testing.T) {
	t.Parallel()
	f, target := newMockFeed(t), newRig(t, ample, ample)
	f.scripts <- f.users("copy", 0, 0, 20, "old") + caughtUp(1)
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	r.Close()
	defer w.Close()

	for _, args := range [][]string{
		{"backup", f.dir, "--gateway", f.url},
		{"backup", "verify", f.dir},
		{"restore", f.dir, "--dry-run", "--gateway", target.URL},
		{"restore", f.dir, "--dry-run", "--overwrite", "--gateway", target.URL},
	} {
		var log strings.Builder
		run := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^TestCommandProcess$")
		run.Env = append(os.Environ(), commandVariable+"="+strings.Join(args, "\n"))
		run.Stdout, run.Stderr = w, &log
		if err := run.Run(); fmt.Sprint(err) != "signal: broken pipe" {
			t.Errorf("%q: got %v, want SIGPIPE: %s", args, err, &log)
		}
	}
	expectRestored(t, map[string]int{"old": 20}, f.dir)
}
