package dev

import (
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"tandem/internal/proc"
)

// releaseMessage, sent to a guard's standard input, tells the guard process to exit without killing anything.
const releaseMessage = "freed"

const runVariable = "TANDEM_BENCH_STARTED_BY"

// runMark is a unique environment entry that this process gives to every process it starts. The mark distinguishes
// those processes from any that a later run starts in the same directory, and names their supervisor.
var runMark = markPrefix(os.Getpid()) + rand.Text()

// markPrefix returns how the runMark of a process begins.
func markPrefix(pid int) string { return runVariable + "=" + strconv.Itoa(pid) + "-" }

// GuardCommand is the main function of the guard process, which cleans up if the process that runs a cluster dies.
// Every program that calls StartGuard must offer it as the hidden subcommand "guard".
//
// PR_SET_PDEATHSIG (see prctl(2)) cannot replace the guard. The parent-death signal is tied to the thread that started
// the child, and is lost when the child calls exec from a thread other than its first, as nodes may.
type GuardCommand struct {
	Dir  string `arg:"" help:"Directory of the cluster."`
	Mark string `arg:"" help:"The environment entry that marks the cluster's processes."`
}

// Run reads standard input until the guard's parent exits, for whatever reason. Unless the parent sent releaseMessage,
// Run then kills every process that has Mark in its environment and logs to Dir.
func (c GuardCommand) Run() error {
	signal.Ignore(syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM) // only the end of standard input stops the guard

	input, err := io.ReadAll(os.Stdin)
	if err == nil && string(input) == releaseMessage {
		return nil
	}

	// Repeat until several scans in a row find no process, because a process that the parent was starting when it died
	// may appear a little later.
	for emptyScans := 0; emptyScans < 3; emptyScans++ {
		for _, pid := range LoggingInto(c.Dir) {
			if markOf(pid) == c.Mark {
				_ = syscall.Kill(pid, syscall.SIGKILL) // the process may have exited already
				emptyScans = 0
			}
		}
		time.Sleep(50 * time.Millisecond)
	}
	return nil
}

// markOf returns the runMark with which a process was started, or "" if there is none. The entry survives exec.
func markOf(pid int) string {
	environ, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid)) // it may have exited
	for entry := range strings.SplitSeq(string(environ), "\x00") {
		if strings.HasPrefix(entry, runVariable+"=") {
			return entry
		}
	}
	return ""
}

// LoggingInto returns the pids of the processes whose standard output is a log in a directory. Unlike Running, it also
// finds processes whose parent was killed before it wrote their pid file.
func LoggingInto(dir string) []int {
	outputs, _ := filepath.Glob("/proc/[0-9]*/fd/1") // the pattern is well-formed

	var pids []int
	for _, output := range outputs {
		file, err := os.Readlink(output)
		file = strings.TrimSuffix(file, " (deleted)")
		if err != nil || filepath.Ext(file) != ".log" || filepath.Dir(file) != dir {
			continue
		}

		if pid, err := strconv.Atoi(strings.Split(output, "/")[2]); err == nil {
			pids = append(pids, pid)
		}
	}
	slices.Sort(pids)

	return pids
}

// StartGuard starts a guard process (see GuardCommand) for the cluster in dir, which must be absolute and free of
// symbolic links. Calling release makes the guard exit without killing anything.
func StartGuard(dir string) (release func(), err error) {
	// The guard does not have its parent's name, so it survives if all processes of that name are killed.
	guard := exec.Command("/proc/self/exe", "guard", dir, runMark)
	guard.Args[0] = "tandem-guard"
	guard.SysProcAttr = &syscall.SysProcAttr{Setsid: true}

	stdin, err := guard.StdinPipe()
	if err == nil {
		err = guard.Start()
	}
	if err != nil {
		return func() {}, fmt.Errorf("%w: start the guard, which stops the cluster if %s is killed: %w",
			ErrProcess, proc.Program(), err)
	}

	return func() {
		_, _ = io.WriteString(stdin, releaseMessage) // the guard may have been killed
		_ = stdin.Close()
		_ = guard.Wait()
	}, nil
}
