package system

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// logTail is how many bytes from the log of a failed process go into an error.
const logTail = 2000

// Process is a child process.
type Process struct {
	handle *os.Process
	log    string
	stop   syscall.Signal
	gone   chan struct{}
}

// Command describes a child process.
type Command struct {
	Argv  []string
	Env   []string            // nil for the environment of this process
	Log   string              // the file for its output
	Stop  syscall.Signal      // the signal that ends the process and its children
	Owner *syscall.Credential // nil for the user of this process

	Disk SlowDisk
	// DSync says that the program relies on O_DSYNC, so a slow disk must inspect all its writes. That would be unfair to
	// the others: NATS makes three plain writes for each request.
	DSync bool
}

// SlowDisk is a disk that bench/fault/syncdelay emulates. Without a Delay, it is the real one.
type SlowDisk struct{ Program, Delay string }

// CheckSlowDisk tries the emulation, and prints the warnings and errors that a server's log would hide.
func CheckSlowDisk(disk SlowDisk) error {
	argv := commandLine(Command{Argv: []string{"true"}, Disk: disk})
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stderr = os.Stderr
	return cmd.Run()
}

// commandLine wraps a command in programs that keep its process id. The owner changes last, because the slow disk needs
// root for its priority.
func commandLine(c Command) []string {
	var argv []string
	if c.Disk.Delay != "" {
		argv = append(argv, c.Disk.Program)
		if !c.DSync {
			argv = append(argv, "--only-syncs")
		}
		argv = append(argv, c.Disk.Delay)
	}
	if c.Owner != nil {
		argv = append(argv, "setpriv", fmt.Sprint("--reuid=", c.Owner.Uid), fmt.Sprint("--regid=", c.Owner.Gid),
			"--clear-groups", "--pdeathsig=keep")
	}
	return append(argv, c.Argv...)
}

// Launch starts a child, which the kernel kills if this process dies. The child gets its own session, like the
// processes of "tandem dev". Linux may share CPU time among sessions before processes, so the comparison is fair
// only if all systems use sessions alike.
func Launch(c Command) (Process, error) {
	log, err := os.Create(c.Log)
	if err != nil {
		return Process{}, err
	}
	defer log.Close()

	argv := commandLine(c)
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env = c.Env
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return Process{}, err
	}

	p := Process{handle: cmd.Process, log: c.Log, stop: c.Stop, gone: make(chan struct{})}
	go func() {
		_ = cmd.Wait() // if the process failed, its log has the reason
		close(p.gone)
	}()
	return p, nil
}

// Stop ends the processes and waits for them.
func Stop(processes []Process) {
	for _, p := range processes {
		_ = p.handle.Signal(p.stop) // it may have exited
	}
	for _, p := range processes {
		<-p.gone
	}
}

// IDs returns the process ids.
func IDs(processes []Process) []int {
	var ids []int
	for _, p := range processes {
		ids = append(ids, p.handle.Pid)
	}
	return ids
}

// checkRunning returns an error if a process has exited. The error includes the end of that process's log.
func checkRunning(processes []Process) error {
	for _, p := range processes {
		select {
		case <-p.gone:
			log, _ := os.ReadFile(p.log) // report the exit even if the log cannot be read
			return fmt.Errorf("process %d exited; its log ends with:\n%s", p.handle.Pid, log[max(0, len(log)-logTail):])
		default:
		}
	}
	return nil
}

// CheckDisk fails if a directory is in memory, where a sync costs nothing.
func CheckDisk(dir string) error {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return fmt.Errorf("--dir %s: %w", dir, err)
	}

	if kind := uint32(fs.Type); kind == unix.TMPFS_MAGIC || kind == unix.RAMFS_MAGIC {
		return fmt.Errorf("--dir %s is in memory, where syncs are free; choose a directory on a disk", dir)
	}
	return nil
}

// timerSlack is how late the kernel may fire a timer; see prctl(2). Tandem's programs choose this value for themselves.
const timerSlack = 2 * time.Millisecond

// slackVariable is set in the environment of a process that has raised its slack.
const slackVariable = "PEERS_TIMER_SLACK_SET"

// CoarsenTimers raises the timer slack of this program and of the servers that it starts. The Go runtime's monitor
// thread then wakes less often. That saves NATS about 30% of its CPU time per write; etcd and the clients save less.
// Tandem's servers raise their own slack, so without this call the comparison would favour them.
//
// The monitor thread inherits its slack before main runs, so the first call re-executes the program.
func CoarsenTimers() error {
	if os.Getenv(slackVariable) != "" {
		return nil
	}

	// Timer slack is set per thread, so the thread that sets it must also call exec.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	program, err := os.Executable()
	if err == nil {
		err = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0, 0, 0)
	}
	if err == nil {
		err = syscall.Exec(program, os.Args, append(os.Environ(), slackVariable+"=1"))
	}
	return fmt.Errorf("set the kernel's timer slack (prctl) for the servers: %w", err)
}
