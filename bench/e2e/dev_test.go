package e2e

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/cli/dev"
)

// devCommand returns the command line of "tandem dev" for a plan.
func devCommand(p dev.Plan, more ...string) *exec.Cmd {
	args := append([]string{"dev", "--dir", p.Dir, "--nodes", strconv.Itoa(p.Nodes), "--http", p.HTTP, "--port",
		strconv.Itoa(p.Port)}, more...)
	return exec.Command(filepath.Join(binaries, "tandem"), args...)
}

// gone waits until none of a plan's processes is running.
func gone(t *testing.T, p dev.Plan) {
	t.Helper()
	for end := time.Now().Add(patience); len(dev.Running(p.Dir)) > 0; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("still running: %v", dev.Running(p.Dir))
		}
	}
}

// checkTimerSlack checks that a process has set the timer slack of all its threads. Only root can read another
// process's timer slack.
func checkTimerSlack(t *testing.T, name string, pid int) {
	t.Helper()
	environ, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "environ"))
	if err != nil || !strings.Contains(string(environ), "TANDEM_TIMER_SLACK_SET=1") {
		t.Errorf("%s has not set its timer slack (read error: %v)", name, err)
	}
	threads, _ := filepath.Glob(filepath.Join("/proc", strconv.Itoa(pid), "task", "*"))
	for _, thread := range threads {
		slack, err := os.ReadFile(filepath.Join("/proc", filepath.Base(thread), "timerslack_ns"))
		if err == nil && strings.TrimSpace(string(slack)) != "2000000" {
			t.Errorf("thread %s of %s: got a timer slack of %s ns, want 2000000", filepath.Base(thread), name,
				strings.TrimSpace(string(slack)))
		}
	}
}

func TestDevCluster(t *testing.T) {
	t.Parallel()
	plan := planTest(t, 3)
	t.Cleanup(func() { _ = dev.Stop(plan.Dir, 0) })
	t.Run("detached", func(t *testing.T) {
		out, err := devCommand(plan, "--detach").CombinedOutput()
		for _, want := range append([]string{"http://" + plan.HTTP, "curl", "nc -N", "tandem dev --stop"}, plan.Addrs...) {
			if err != nil || !strings.Contains(string(out), want) {
				t.Fatalf("error %v; want %q in the output: %s", err, want, out)
			}
		}
		if n := len(dev.Running(plan.Dir)); n != 4 {
			t.Fatalf("got %d running processes, want 4", n)
		}
		for _, f := range dev.Running(plan.Dir) {
			checkTimerSlack(t, f.Name, f.PID)
		}
		out, err = devCommand(plan).CombinedOutput()
		if err == nil || !strings.Contains(string(out), "still running") || len(dev.Running(plan.Dir)) != 4 {
			t.Errorf("second start: got error %v, want a report that the cluster is still running: %s", err, out)
		}
		if out, err = devCommand(plan, "--stop").CombinedOutput(); err != nil || len(dev.Running(plan.Dir)) != 0 {
			t.Errorf("--stop: got error %v with output %s; still running: %v", err, out, dev.Running(plan.Dir))
		}
	})
	t.Run("in the foreground", func(t *testing.T) {
		command := devCommand(plan, "--restart=200ms")
		complaints := filepath.Join(t.TempDir(), "stderr")
		stderr, err := os.Create(complaints)
		succeed(t, err)
		defer stderr.Close()
		output := func() string {
			text, _ := os.ReadFile(complaints) // cannot fail: the file was created above
			return string(text)
		}
		command.Stderr = stderr
		out, err := command.StdoutPipe()
		succeed(t, err)
		if err = command.Start(); err != nil {
			t.Fatal(err)
		}
		in := bufio.NewReader(out)
		for line := ""; !strings.Contains(line, "Ctrl-C"); {
			if line, err = in.ReadString('\n'); err != nil {
				_ = command.Wait()
				t.Fatalf("read the output: %v: %s", err, output())
			}
		}
		killed := 0
		for _, f := range dev.Running(plan.Dir) {
			if f.Name == "db-1" {
				killed = f.PID
				_ = syscall.Kill(f.PID, syscall.SIGKILL)
			}
		}
		isBack := func(f dev.Child) bool { return f.Name == "db-1" && f.PID != killed }
		for end := time.Now().Add(patience); !strings.Contains(output(), "process exited: db-1 (signal: killed)") ||
			!slices.ContainsFunc(dev.Running(plan.Dir), isBack); {
			if time.Sleep(10 * time.Millisecond); time.Now().After(end) {
				t.Fatalf("the exit of db-1 was not reported, or it was not restarted: %s", output())
			}
		}
		if err = command.Process.Signal(os.Interrupt); err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, in)
		if err = command.Wait(); err != nil {
			t.Errorf("after Ctrl-C: got %v, want a clean exit: %s", err, output())
		}
		gone(t, plan)
	})
	t.Run("in the foreground, stopped by another command", func(t *testing.T) {
		command := devCommand(plan, "--restart=1ms")
		out, err := command.StdoutPipe()
		if err = errors.Join(err, command.Start()); err != nil {
			t.Fatal(err)
		}
		in := bufio.NewReader(out)
		for line := ""; !strings.Contains(line, "Ctrl-C"); {
			if line, err = in.ReadString('\n'); err != nil {
				_ = command.Wait()
				t.Fatal(err)
			}
		}
		if output, err := devCommand(plan, "--stop").CombinedOutput(); err != nil {
			t.Errorf("stop: %v: %s", err, output)
		}
		last, _ := io.ReadAll(in)
		if err = command.Wait(); err != nil || !strings.Contains(string(last), "is stopped") {
			t.Errorf("got error %v and output %s, want a clean exit and a report that the cluster is stopped", err, last)
		}
		gone(t, plan)
	})
	t.Run("port in use", func(t *testing.T) {
		taken, err := net.Listen("tcp", plan.Addrs[2])
		succeed(t, err)
		defer taken.Close()
		out, err := devCommand(plan).CombinedOutput()
		if err == nil || !strings.Contains(string(out), plan.Addrs[2]) || !strings.Contains(string(out), "db-2") ||
			len(dev.Running(plan.Dir)) != 0 {
			t.Errorf("got error %v, output %s and running processes %v; want an error that names db-2 and its address, and no processes",
				err, out, dev.Running(plan.Dir))
		}
	})
	t.Run("shard count differs from the stored one", func(t *testing.T) {
		out, err := devCommand(plan, "--shards", "30").CombinedOutput()
		if err == nil || !strings.Contains(string(out), "24") || !strings.Contains(string(out), "30") ||
			len(dev.Running(plan.Dir)) != 0 {
			t.Errorf("got error %v, output %s and running processes %v; want an error that names both shard counts, and no processes",
				err, out, dev.Running(plan.Dir))
		}
	})
	t.Run("two nodes", func(t *testing.T) {
		plan := plan
		plan.Nodes = 2
		out, err := devCommand(plan).CombinedOutput()
		if err == nil || !strings.Contains(string(out), "at least 3") || len(dev.Running(plan.Dir)) != 0 {
			t.Errorf("got error %v and output %s, want an error that asks for at least 3 nodes", err, out)
		}
	})
}

func TestDevRejectsInvalidSettingsByName(t *testing.T) {
	t.Parallel()
	plan := planTest(t, 3)
	file := filepath.Join(t.TempDir(), "file")
	succeed(t, os.WriteFile(file, nil, 0o644))

	for args, want := range map[string][]string{
		"--port 0":                           {"--port"},
		"--port 65535":                       {"--port"},
		"--http 127.0.0.1:0":                 {"--http"},
		"--http " + plan.Addrs[1]:            {"--http", "--port"},
		"--dir " + file:                      {file},
		"--stop --dir " + plan.Dir + "/gone": {"cannot stop the cluster", "gone"},
	} {
		out, err := devCommand(plan, strings.Fields(args)...).CombinedOutput()
		if err == nil || !containsAll(string(out), want) {
			t.Errorf("%s: got the error %v, want a failure with %q: %s", args, err, want, out)
		}
	}
}
