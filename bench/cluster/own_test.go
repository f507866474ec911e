package cluster

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"tandem/cli/dev"
)

func TestResetDirDeletesOnlyWhatBenchCreated(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "cluster")
	file := filepath.Join(dir, "precious")
	for range 2 { // a new directory, then one from an earlier run
		if err := resetDir(dir); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}

	if err := os.Remove(filepath.Join(dir, markerFile)); err != nil {
		t.Fatal(err)
	}
	if err := resetDir(dir); !errors.Is(err, dev.ErrPlan) {
		t.Errorf("directory without the marker: got %v, want ErrPlan", err)
	}
	if _, err := os.Stat(file); err != nil {
		t.Error(err)
	}
}

// testTimeout is how long a test waits for something that must happen. It is far longer than that ever takes.
const testTimeout = 60 * time.Second

func TestCheckedPortIsFreeWhileChildrenAreForked(t *testing.T) {
	addrs, err := FreeAddresses(1)
	if err != nil {
		t.Fatal(err)
	}

	forked := make(chan error, 1)
	go func() {
		var err error
		for i := 0; i < 200 && err == nil; i++ {
			err = exec.Command("true").Run()
		}
		forked <- err
	}()

	for len(forked) == 0 && err == nil {
		err = dev.CheckFree(addrs[0])
	}
	if failed := <-forked; failed != nil || err != nil {
		t.Errorf("got fork error %v and CheckFree error %v, want neither", failed, err)
	}
}

func TestNoPortIsGivenTwice(t *testing.T) {
	given := map[string]bool{}
	for range 500 {
		addrs, err := FreeAddresses(1)
		if err != nil || given[addrs[0]] {
			t.Fatalf("got %v and the error %v, want a new address", addrs, err)
		}
		given[addrs[0]] = true
	}
}
