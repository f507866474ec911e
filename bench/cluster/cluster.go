package cluster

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
)

// errLost is the class of a cluster that has lost processes.
var errLost = errors.New("the cluster is lost")

// errStop is the class of a local cluster that cannot be stopped as asked.
var errStop = errors.New("cannot stop the cluster")

// StopGrace is how long a process may take to stop before it is killed.
const StopGrace = 15 * time.Second

// Start starts the nodes and then the gateway of a settled plan and returns when all of them serve, or it is
// ended early. On an error the processes that were launched are still returned: the caller ends them.
func Start(p Plan) ([]Process, error) {
	if old := Running(p.Dir); len(old) > 0 {
		return nil, fmt.Errorf("%w: %s of an earlier start is still running (bin/bench stop --dir %s ends it)", ErrPlan,
			old[0].Name, p.Dir)
	}
	names := append(slices.Clone(p.Names), "gateway")
	for i, addr := range append(slices.Clone(p.Addrs), p.HTTP) {
		if err := CheckFree(addr); err != nil {
			return nil, fmt.Errorf("%w: %s cannot listen on %s: %w", ErrPlan, names[i], addr, err)
		}
	}
	started := make([]Process, 0, len(names))
	ready := make(chan error, len(names))
	for i, argv := range Commands(p) {
		if i == p.Nodes { // the gateway starts when all nodes serve
			for range p.Nodes {
				select {
				case err := <-ready:
					if err != nil {
						return started, err
					}
				case <-p.Early:
					return started, ErrInterrupted
				}
			}
		}
		child, err := Launch(p.Dir, names[i], argv)
		if err != nil {
			return started, err
		}
		started = append(started, child)
		if i < p.Nodes {
			go AwaitNode(child, p.Addrs[i], ready)
		} else {
			go AwaitGateway(child, p.HTTP, ready)
		}
	}
	select {
	case err := <-ready:
		return started, err
	case <-p.Early:
		return started, ErrInterrupted
	}
}

// Hold waits until early is closed. A process of the plan that ends before is reported and started again after a pause,
// as an orchestrator would do it; with a pause of 0 it is not. Hold returns all processes as they are then. It is an
// error when none is left.
func Hold(p Plan, processes []Process, pause time.Duration, early <-chan struct{}) ([]Process, error) {
	dead, due := make(chan int, len(processes)), make(chan int, len(processes))
	await := func(i int, gone <-chan struct{}) { <-gone; dead <- i }
	for i := range processes {
		go await(i, processes[i].Gone)
	}
	for left := len(processes); left > 0; {
		select {
		case <-early:
			return processes, nil
		case i := <-dead:
			next := "the rest goes on"
			if pause == 0 {
				left--
			} else {
				next = fmt.Sprintf("it is started again in %v", pause)
				time.AfterFunc(pause, func() { due <- i })
			}
			Tell("bench: died by itself: %s; its data stays, %s\n", DescribeEnd(processes[i]), next)
		case i := <-due:
			child, err := Launch(p.Dir, processes[i].Name, Commands(p)[i])
			if err != nil { // its program may be about to be built anew
				Tell("bench: %v; the next try is in %v\n", err, pause)
				time.AfterFunc(pause, func() { due <- i })
				continue
			}
			processes[i] = child
			go await(i, child.Gone)
		}
	}
	return processes, fmt.Errorf("%w: no process of it is left", errLost)
}

// StopProcesses ends the processes that this bench started: the gateway first, then all nodes at once.
func StopProcesses(started []Process, grace time.Duration) {
	for _, gateways := range []bool{true, false} {
		group := slices.DeleteFunc(slices.Clone(started),
			func(p Process) bool { return (p.Name == "gateway") != gateways })
		for _, p := range group {
			_ = p.Cmd.Process.Signal(syscall.SIGTERM) // it may be gone already
		}
		limit := time.After(grace)
		for _, p := range group {
			select {
			case <-p.Gone:
			case <-limit:
				Tell("bench: %s does not stop within %v and is killed\n", p.Name, grace)
				_ = p.Cmd.Process.Kill()
				<-p.Gone
				limit = time.After(0) // the others have had their time too
			}
			_ = os.Remove(strings.TrimSuffix(p.log, ".log") + ".pid")
		}
	}
}

// Child is a process of a cluster that was found by its pid file.
type Child struct {
	Name string
	PID  int
}

// Running returns the processes of the pid files in a folder that are running. A pid may long belong to a stranger: it
// is ours only if its output goes to the log of that name. A process that has ended, though not yet waited for, has no
// output any more.
func Running(dir string) []Child {
	files, _ := filepath.Glob(filepath.Join(dir, "*.pid")) // the pattern is well-formed
	found := []Child{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			continue
		}
		word := strings.TrimSpace(string(text))
		pid, err := strconv.Atoi(word)
		if err != nil {
			continue
		}
		base := strings.TrimSuffix(file, ".pid")
		output, err := os.Readlink("/proc/" + word + "/fd/1")
		if err == nil && strings.TrimSuffix(output, " (deleted)") == base+".log" {
			found = append(found, Child{filepath.Base(base), pid})
		}
	}
	return found
}

// GatewayOf returns the URL of the gateway that runs with its log in a folder; "" if none does.
func GatewayOf(dir string) string {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return ""
	}
	for _, f := range Running(dir) {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", f.PID)) // it may be gone
		words := strings.Split(string(text), "\x00")
		if i := slices.Index(words, "--listen"); f.Name == "gateway" && i >= 0 && i+1 < len(words) {
			return "http://" + words[i+1]
		}
	}
	return ""
}

// holderTakes is how long a bench that holds a cluster in the foreground may take beside the stopping of its processes.
const holderTakes = time.Second

// holderOf returns the pid of the bench that holds processes in the foreground, which would start them again, 0 if none
// does: it is their parent, as long as it lives.
func holderOf(processes []Child) int {
	for _, f := range processes {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", f.PID)) // it may be gone
		_, behind, _ := strings.Cut(string(text), ") ")             // the name in brackets, then state and parent (proc(5))
		if words := strings.Fields(behind); len(words) > 1 {
			name, _ := os.ReadFile("/proc/" + words[1] + "/comm")
			parent, _ := strconv.Atoi(words[1])
			if strings.TrimSpace(string(name)) == "bench" && parent != os.Getpid() {
				return parent
			}
		}
	}
	return 0
}

// killEvery is how long a process that was killed is waited for before that is done again.
const killEvery = 200 * time.Millisecond

// Stop ends the cluster whose pid files are in a folder: the gateway first, then all nodes at once.
func Stop(dir string, grace time.Duration) error {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return fmt.Errorf("%w: none was started in this folder: %w", errStop, err)
	}
	if holder := holderOf(Running(dir)); holder > 0 && syscall.Kill(holder, syscall.SIGINT) == nil {
		for end := time.Now().Add(grace + holderTakes); len(Running(dir)) > 0 && time.Now().Before(end); {
			time.Sleep(killEvery / 10)
		}
	}
	for _, gateways := range []bool{true, false} {
		other := func(f Child) bool { return (f.Name == "gateway") != gateways }
		sign, next, told := syscall.SIGTERM, time.Now(), false
		for {
			group := slices.DeleteFunc(Running(dir), other)
			if len(group) == 0 {
				break
			}
			if time.Now().Before(next) {
				time.Sleep(20 * time.Millisecond)
				continue
			}
			for _, f := range group {
				if sign == syscall.SIGKILL && !told {
					Tell("bench: %s does not stop within %v and is killed\n", f.Name, grace)
				}
				_ = syscall.Kill(f.PID, sign) // it may be gone already
			}
			told = sign == syscall.SIGKILL
			sign, next = syscall.SIGKILL, time.Now().Add(max(grace, killEvery))
		}
	}
	files, _ := filepath.Glob(filepath.Join(dir, "*.pid"))
	for _, file := range files {
		if err = os.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%w: the pid file of a stopped process: %w", errStop, err)
		}
	}
	return nil
}
