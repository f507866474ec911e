package dev

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"tandem/internal/proc"
)

// This file finds and stops clusters that another process started, using their pid files.

var errStop = errors.New("cannot stop the cluster")

const (
	supervisorSlack = time.Second            // extra time for a supervisor to stop its cluster
	minKillInterval = 200 * time.Millisecond // the minimum time between two signals to the same process
	exitPoll        = 20 * time.Millisecond
)

// Child is a process of a cluster, found through its pid file.
type Child struct {
	Name string
	PID  int
}

// Running returns the running processes that have a pid file in a directory. Because pids are reused, the process in
// NAME.pid counts only if its standard output is NAME.log. This test also excludes zombies, which have no open files.
func Running(dir string) []Child {
	files, _ := filepath.Glob(filepath.Join(dir, "*.pid")) // the pattern is well-formed

	found := []Child{}
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			continue
		}
		digits := strings.TrimSpace(string(content))
		pid, err := strconv.Atoi(digits)
		if err != nil {
			continue
		}

		base := strings.TrimSuffix(file, ".pid")
		output, err := os.Readlink("/proc/" + digits + "/fd/1")
		if err == nil && strings.TrimSuffix(output, " (deleted)") == base+".log" {
			found = append(found, Child{filepath.Base(base), pid})
		}
	}
	return found
}

// GatewayOf returns the URL of the running gateway that logs to a directory, or "" if there is none.
func GatewayOf(dir string) string {
	if addr := Listening(dir)[GatewayName]; addr != "" {
		return "http://" + addr
	}
	return ""
}

// Listening returns the value of --listen of each running process that logs to a directory, by name.
func Listening(dir string) map[string]string {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return nil
	}

	addrs := map[string]string{}
	for _, child := range Running(dir) {
		cmdline, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", child.PID)) // it may have exited
		args := strings.Split(string(cmdline), "\x00")
		if i := slices.Index(args, "--listen"); i >= 0 && i+1 < len(args) {
			addrs[child.Name] = args[i+1]
		}
	}
	return addrs
}

// supervisorOf returns the pid of another process that started one of the given processes and is still its parent, or 0
// if there is none.
func supervisorOf(processes []Child) int {
	for _, child := range processes {
		// The name in parentheses is followed by the state and the parent's pid; see proc(5).
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", child.PID)) // it may have exited
		_, rest, _ := strings.Cut(string(stat), ") ")
		fields := strings.Fields(rest)
		if len(fields) < 2 {
			continue
		}

		// An orphan has a parent too, which must not be signalled.
		parent, _ := strconv.Atoi(fields[1])
		isSupervisor := strings.HasPrefix(markOf(child.PID), markPrefix(parent))
		if isSupervisor && parent != os.Getpid() {
			return parent
		}
	}
	return 0
}

// Stop stops the cluster whose pid files are in a directory: the gateway first, then all nodes concurrently.
func Stop(dir string, grace time.Duration) error {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return fmt.Errorf("%w: no cluster was started in this directory: %w", errStop, err)
	}

	// A supervisor in the foreground would restart the processes, so interrupt it and let it do the stopping.
	supervisor := supervisorOf(Running(dir))
	if supervisor > 0 && syscall.Kill(supervisor, syscall.SIGINT) == nil {
		deadline := time.Now().Add(grace + supervisorSlack)
		for len(Running(dir)) > 0 && time.Now().Before(deadline) {
			time.Sleep(exitPoll)
		}
	}

	stopChildren(dir, grace, func(c Child) bool { return c.Name != GatewayName })
	stopChildren(dir, grace, func(c Child) bool { return c.Name == GatewayName })

	files, _ := filepath.Glob(filepath.Join(dir, "*.pid")) // the pattern is well-formed
	for _, file := range files {
		if _, err := os.Stat(strings.TrimSuffix(file, ".pid") + ".log"); err != nil { // Launch has not written it
			continue
		}
		if err := os.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%w: remove pid file: %w", errStop, err)
		}
	}
	return nil
}

// stopChildren terminates the processes that have a pid file in dir, except those for which skip returns true, and
// waits until they have exited. It kills any that take longer than grace to exit.
func stopChildren(dir string, grace time.Duration, skip func(Child) bool) {
	var nextSignal time.Time
	for attempts := 0; ; {
		group := slices.DeleteFunc(Running(dir), skip)
		if len(group) == 0 {
			return
		}
		if time.Now().Before(nextSignal) {
			time.Sleep(exitPoll)
			continue
		}

		signal := syscall.SIGKILL
		if attempts == 0 {
			signal = syscall.SIGTERM
		}
		for _, child := range group {
			if attempts == 1 {
				Tell("%s: %s did not stop within %v; killing it\n", proc.Program(), child.Name, grace)
			}
			_ = syscall.Kill(child.PID, signal) // the process may have exited already
		}

		attempts++
		nextSignal = time.Now().Add(max(grace, minKillInterval))
	}
}
