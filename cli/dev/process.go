package dev

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"syscall"
	"time"

	"tandem/internal/host"
	"tandem/shard/readiness"
	"tandem/wire/textapi"
)

// ErrProcess marks errors about a child process that failed to start, never became ready, or died.
var ErrProcess = errors.New("process")

// ErrEarlyExit marks a node that exited unexpectedly before it was ready.
var ErrEarlyExit = errors.New("exited before it was ready")

// StartLimit is how long a process may take to become ready.
const StartLimit = 60 * time.Second

// PollInterval is the pause between two queries while waiting for a process.
const PollInterval = 50 * time.Millisecond

// minProcesses is the number of processes in the smallest cluster: three nodes and a gateway. Each child process gets
// GOMAXPROCS set to the number of CPUs divided by minProcesses, because more threads would spend their time waking each
// other.
const minProcesses = 4

// noDrain makes a gateway stop without waiting for a load balancer to drain it, since a local cluster has none.
const noDrain = "TANDEM_DRAIN=0s"

// found spares a local cluster "tandem init". It is not a flag, which the nodes of earlier releases would reject.
const found = "TANDEM_FOUND=true"

// noNotify keeps a child from telling systemd that the service in which the cluster runs has started.
const noNotify = "NOTIFY_SOCKET="

// logTailLines is how many lines from the log of a failed process go into an error.
const logTailLines = 12

// Process is a child process.
type Process struct {
	Name string
	log  string // the path of the log file
	Cmd  *exec.Cmd
	Gone chan struct{} // closed when the process has exited and Cmd.ProcessState is set
}

// Launch starts a child in its own session, so that Ctrl-C in the terminal reaches only this process. It appends the
// child's output to dir/NAME.log and writes its pid to dir/NAME.pid.
func Launch(dir, name string, argv []string) (Process, error) {
	p := Process{
		Name: name,
		log:  filepath.Join(dir, name+".log"),
		Cmd:  exec.Command(argv[0], argv[1:]...),
		Gone: make(chan struct{}),
	}

	log, err := os.OpenFile(p.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return p, fmt.Errorf("%w %s: open log: %w", ErrProcess, name, err)
	}
	defer log.Close()
	p.Cmd.Stdout = log
	p.Cmd.Stderr = log

	// For a duplicate variable the last entry wins, so our own environment overrides the first three.
	threads := "GOMAXPROCS=" + strconv.Itoa(max(1, runtime.GOMAXPROCS(0)/minProcesses))
	p.Cmd.Env = slices.Concat([]string{threads, noDrain, found}, os.Environ(), []string{runMark, noNotify})
	p.Cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}

	if err := p.Cmd.Start(); err != nil {
		return p, fmt.Errorf("%w %s: %w", ErrProcess, name, err)
	}
	go func() {
		_ = p.Cmd.Wait() // p.Cmd.ProcessState records how the process exited
		close(p.Gone)
	}()

	pid := strconv.Itoa(p.Cmd.Process.Pid)
	if err := os.WriteFile(filepath.Join(dir, name+".pid"), []byte(pid+"\n"), 0o644); err != nil {
		_ = p.Cmd.Process.Kill() // without a pid file, Stop could not find the process
		return p, fmt.Errorf("%w %s: write pid file: %w", ErrProcess, name, err)
	}
	return p, nil
}

// HasExited reports whether a process has exited.
func HasExited(p Process) bool { return host.IsClosed(p.Gone) }

// AwaitNode waits until a node's STATUS reports that it has started.
func AwaitNode(ctx context.Context, p Process, addr string) error {
	last := "no response yet"
	for deadline := time.Now().Add(StartLimit); time.Now().Before(deadline); time.Sleep(PollInterval) {
		if ctx.Err() != nil {
			return ErrInterrupted
		}
		if HasExited(p) {
			return fmt.Errorf("%w %s %w", ErrProcess, DescribeEnd(p), ErrEarlyExit)
		}

		response, err := Query(addr, "STATUS")
		if err != nil {
			last = err.Error()
			continue
		}

		var status textapi.Status
		if json.Unmarshal([]byte(response), &status) == nil && status.Started {
			return nil
		}
		last = response
	}
	return fmt.Errorf("%w %s is not ready after %v: %s", ErrProcess, p.Name, StartLimit, last)
}

// AwaitGateway waits until a gateway's health check succeeds.
func AwaitGateway(ctx context.Context, p Process, addr string) error {
	// Unlike the default transport, this client's transport ignores proxies set in the environment.
	prober := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: queryTimeout}

	last := "no response yet"
	for deadline := time.Now().Add(StartLimit); time.Now().Before(deadline); time.Sleep(PollInterval) {
		if ctx.Err() != nil {
			return ErrInterrupted
		}
		if HasExited(p) {
			// Do not wrap ErrEarlyExit: bench's disk trials retry on that error, and should do so only for nodes.
			return fmt.Errorf("%w %s %v", ErrProcess, DescribeEnd(p), ErrEarlyExit)
		}

		response, err := prober.Get("http://" + addr + "/healthz")
		if err != nil {
			last = err.Error()
			continue
		}
		var health struct{ Checks []readiness.Check }
		_ = json.NewDecoder(response.Body).Decode(&health) // the status alone says whether to go on waiting
		_ = response.Body.Close()

		if response.StatusCode == http.StatusOK {
			return nil
		}
		for _, check := range health.Checks {
			if check.Name == readiness.TokensCheck { // waiting would not help
				return fmt.Errorf("%w %s: %s", ErrProcess, p.Name, check.Reason)
			}
		}
		last = response.Status
	}
	return fmt.Errorf("%w %s is not ready after %v: %s", ErrProcess, p.Name, StartLimit, last)
}

// DescribeEnd describes how a process exited. If it failed, the description includes the last lines of its log.
func DescribeEnd(p Process) string {
	state := p.Cmd.ProcessState
	status, ok := state.Sys().(syscall.WaitStatus)
	killed := ok && status.Signaled() && (status.Signal() == syscall.SIGKILL || status.Signal() == syscall.SIGTERM)
	if killed || state.Success() { // the process was stopped from outside, so its log gives no reason
		return fmt.Sprintf("%s (%v)", p.Name, state)
	}

	log, err := os.ReadFile(p.log)
	if err != nil {
		return fmt.Sprintf("%s (%v; read log: %v)", p.Name, state, err)
	}

	lines := bytes.Split(bytes.TrimSpace(log), []byte("\n"))
	tail := bytes.Join(lines[max(0, len(lines)-logTailLines):], []byte("\n  "))
	return fmt.Sprintf("%s (%v; last lines of %s:\n  %s\n)", p.Name, state, p.log, tail)
}
