package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// childVariable is set in the processes that run the tests.
const childVariable = "TANDEM_TEST_CHILD"

// TestMain runs each selected test in its own process, because a node's loops end only with their process.
//
// For the same reason, the nodes' data directories are removed only after that process has exited. A node that loses
// its files takes that for a disk failure, and restarts by executing its binary again. Here, that would start the tests
// over, with a new timeout, for ever.
func TestMain(m *testing.M) {
	flag.Parse()
	if os.Getenv(childVariable) != "" || testFlag("list") != "" {
		os.Exit(m.Run())
	}

	var err error
	if names := selectedTests(); len(names) > 1 && testFlag("bench")+testFlag("fuzz") == "" {
		err = runApart(names)
	} else {
		// Fuzzing ends only on a signal, so the child must get the one that this process is sent.
		stops := make(chan os.Signal, 1)
		signal.Notify(stops, os.Interrupt, syscall.SIGTERM)
		err = runChild(os.Stdout, stops)
	}
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

func testFlag(name string) string { return flag.Lookup("test." + name).Value.String() }

// selectedTests returns the tests that -run may select. If it names subtests, that is all of them.
func selectedTests() []string {
	pattern := testFlag("run")
	if pattern == "" || strings.Contains(pattern, "/") {
		pattern = "."
	}

	listed, _ := exec.Command(os.Args[0], "-test.list="+pattern).Output() // the child reports an invalid pattern
	return regexp.MustCompile(`(?m)^(Test|Fuzz)\w*$`).FindAllString(string(listed), -1)
}

// runApart runs each test in a child, four at a time, because a new cluster mostly waits.
// A child skips the other tests, so that -run still applies to it.
func runApart(names []string) error {
	slots, results := make(chan struct{}, 4), make(chan error)
	for i, name := range names {
		others := slices.Concat(names[:i], names[i+1:])
		skip := "^(" + strings.Join(others, "|") + ")$"
		if asked := testFlag("skip"); asked != "" {
			skip += "|" + asked
		}

		go func() {
			slots <- struct{}{}
			var output bytes.Buffer
			err := runChild(&output, nil, "-test.skip="+skip)
			if err != nil || testing.Verbose() {
				fmt.Print(output.String())
			}
			<-slots

			if err != nil {
				err = fmt.Errorf("%s: %w", name, err)
			}
			results <- err
		}()
	}

	var failures []error
	for range names {
		failures = append(failures, <-results)
	}
	return errors.Join(failures...)
}

// runChild runs this binary with more flags, passes signals on to it, and then removes the temporary files that it has
// left.
func runChild(output io.Writer, signals <-chan os.Signal, flags ...string) error {
	dir, err := os.MkdirTemp("", "tandem")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	child := exec.Command(os.Args[0], slices.Concat(os.Args[1:], flags)...)
	child.Env = append(os.Environ(), childVariable+"=1", "TMPDIR="+dir)
	child.Stdout, child.Stderr = output, output
	if err := child.Start(); err != nil {
		return err
	}

	exited := make(chan error)
	go func() { exited <- child.Wait() }()
	for {
		select {
		case s := <-signals:
			_ = child.Process.Signal(s) // fails if the child has just exited
		case err := <-exited:
			return err
		}
	}
}
