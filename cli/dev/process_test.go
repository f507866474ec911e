package dev

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"
)

func TestStopIgnoresAReusedPid(t *testing.T) {
	dir := t.TempDir()
	sleeper := exec.Command("sleep", "60")
	if err := sleeper.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = sleeper.Process.Kill(), sleeper.Wait() }()
	if err := os.WriteFile(filepath.Join(dir, "db-0.pid"), []byte(strconv.Itoa(sleeper.Process.Pid)+"\n"),
		0o644); err != nil {
		t.Fatal(err)
	}

	if err := Stop(dir, 0); err != nil {
		t.Fatal(err)
	}
	if err := sleeper.Process.Signal(syscall.Signal(0)); err != nil {
		t.Errorf("the unrelated process was stopped: %v", err)
	}
}

// testTimeout is how long a test waits for something that must happen. It is far longer than that ever takes.
const testTimeout = 60 * time.Second

// hold keeps retrying a binary that cannot be restarted, as happens during a rebuild.
func TestHoldRetriesAFailedRestart(t *testing.T) {
	dir := t.TempDir()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	done := make(chan error, 1)
	p, err := Launch(dir, "db-0", []string{"/bin/true"})
	if err != nil {
		t.Fatal(err)
	}

	plan := Plan{Dir: dir, Bin: filepath.Join(dir, "missing"), Names: []string{"db-0"}, Addrs: []string{"127.0.0.1:1"},
		Nodes: 1}
	go func() {
		_, err := hold(ctx, plan, []Process{p}, time.Millisecond)
		done <- err
	}()
	select {
	case err = <-done:
		t.Fatalf("hold returned after the first failure: %v", err)
	case <-time.After(100 * time.Millisecond): // time for several attempts
	}

	stop()
	if err = <-done; err != nil {
		t.Error(err)
	}
}
