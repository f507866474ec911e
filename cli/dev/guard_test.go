package dev

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestMain lets the test binary act as a guard, or as a bench with a guard and one child.
func TestMain(m *testing.M) {
	switch {
	case len(os.Args) == 4 && os.Args[1] == "guard":
		_ = GuardCommand{os.Args[2], os.Args[3]}.Run()
	case len(os.Args) == 3 && os.Args[1] == "bench":
		_, err := StartGuard(os.Args[2])
		if err == nil {
			_, err = Launch(os.Args[2], "db-0", sleeper)
		}
		if err != nil {
			panic(err)
		}
		_, _ = io.WriteString(os.Stdout, "started\n")
		_, _ = io.ReadAll(os.Stdin) // blocks until the test ends this process
	default:
		os.Exit(m.Run())
	}
}

// sleeper is the command line of a process that outlasts any test.
var sleeper = []string{"sleep", "600"}

// hasGuard reports whether a guard is running for a directory.
func hasGuard(dir string) bool {
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	return slices.ContainsFunc(files, func(file string) bool {
		text, _ := os.ReadFile(file)
		return strings.HasPrefix(string(text), "tandem-guard\x00guard\x00"+dir+"\x00")
	})
}

// When a bench is killed, its guard kills its children, but not those of the next bench in the same directory.
func TestGuardSparesTheNextBench(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}

	former := exec.Command("/proc/self/exe", "bench", dir)
	in, inErr := former.StdinPipe()
	out, err := former.StdoutPipe()
	if err != nil || inErr != nil || former.Start() != nil {
		t.Fatal("start bench:", err, inErr)
	}
	defer in.Close()
	if line, err := bufio.NewReader(out).ReadString('\n'); err != nil || !hasGuard(dir) {
		t.Fatalf("bench has no child or no guard: %q, %v", line, err)
	}

	next, err := Launch(dir, "db-1", sleeper) // the test process plays the next bench
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = next.Cmd.Process.Kill(); <-next.Gone }()

	if err = former.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = former.Wait() // fails, because the process was killed
	for end := time.Now().Add(testTimeout); hasGuard(dir); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the guard did not exit")
		}
	}

	if left := LoggingInto(dir); !slices.Equal(left, []int{next.Cmd.Process.Pid}) {
		t.Errorf("got running pids %v, want only %d, the child of the next bench", left, next.Cmd.Process.Pid)
	}
}
