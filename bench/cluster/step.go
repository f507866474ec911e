package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"tandem/cli/dev"
)

// ErrFault marks errors about a fault that cannot be parsed or injected.
var ErrFault = errors.New("fault")

// The kinds of step that a fault timeline (--fault) can contain.
const (
	FaultKill   = "kill"   // SIGKILL
	FaultTerm   = "term"   // SIGTERM
	FaultStart  = "start"  // starts a stopped process and waits until it is ready
	FaultPause  = "pause"  // SIGSTOP
	FaultResume = "resume" // SIGCONT
	FaultCut    = "cut"    // holds back the bytes between two processes: "cut A from B" both ways, "cut A to B" one way
	FaultRefuse = "refuse" // resets existing and new connections between two processes
	FaultHeal   = "heal"   // undoes all cuts and refusals
)

// The kinds of step that bench uses internally for processes.
const (
	FaultLook   = "look"   // injects nothing; fails if a process has exited unexpectedly
	FaultLaunch = "launch" // starts a stopped process without waiting for it
	FaultRevive = "revive" // starts a process if it is stopped, and waits until it is ready
	FaultJoin   = "join"   // starts a node that is not in the plan, without waiting for it
)

// The kinds of step that impose a Condition. They are independent of the faults: neither undoes the other.
const (
	faultHold    = "hold"    // like FaultPause, but does nothing if the node is down or has yet to join
	faultRelease = "release" // undoes faultHold
	faultDelay   = "delay"   // sets the delay of the proxies to and from a node to Step.Delay
)

// The kinds of step that disk trials use.
const (
	FaultFlip     = "flip"      // flips a bit in a file
	FaultCopy     = "copy"      // copies the data directory
	FaultPutBack  = "put-back"  // replaces the data directory with the copy that FaultCopy made
	FaultLose     = "lose"      // discards unsynced data and ends the disk fault
	FaultIll      = "ill"       // starts the disk fault that Step.Rule describes
	FaultCure     = "cure"      // ends the disk fault
	FaultAwaitHit = "await-hit" // waits until the disk fault has affected a system call
	FaultScrub    = "scrub"     // makes the node read all its users
)

// Step injects or heals one fault.
type Step struct {
	At   time.Duration // when the step runs, if it is part of a timeline
	Kind string
	Node string

	Other  string // for FaultCut and FaultRefuse: a process, "peers" (all other nodes) or "all" (the gateway too)
	OneWay bool
	Delay  Span   // for faultDelay
	Bin    string // for a start: the directory of the binary to run from now on; "" for no change
	Flag   string // for a start: a further flag, this time only

	Address string // for FaultJoin: the new node's --listen
	Seeds   string // for FaultJoin: its --join; for a start: the --nodes or --join from now on, or "" for no change

	File    string // for FaultFlip: the kind of file to corrupt
	Section string // for FaultFlip: the section to corrupt in a table file
	Chance  uint64 // a random number that chooses the file and bit to flip, or how much unsynced data is lost
	Rule    Rule   // for FaultIll: the disk fault to inject
	Spare   bool   // skip the step if it would destroy the only current replica of a shard
}

// Text formats a step in the syntax of --fault, without its time.
func (s Step) Text() string {
	words := []string{s.Kind}
	if s.Node != "" {
		words = append(words, s.Node)
	}

	if s.Other != "" && s.OneWay {
		words = append(words, "to", s.Other)
	} else if s.Other != "" {
		words = append(words, "from", s.Other)
	}
	return strings.Join(words, " ")
}

// Perform executes one step on a cluster and returns when it is complete.
type Perform func(s Step) error

// order asks the goroutine that operates a cluster to execute a step.
type order struct {
	step Step
	done chan error
}

// operate owns the processes of a cluster and executes orders. It leaves waiting for a process to other goroutines, so
// that steps can overlap. When orders is closed, operate resumes all paused processes, ends all network faults, and
// returns the processes.
func operate(p dev.Plan, processes []dev.Process, links []link, orders <-chan order) []dev.Process {
	names := dev.ProcessNames(p)
	commands := dev.Commands(p)
	addrs := slices.Concat(p.Addrs, []string{p.HTTP})
	stopped := make([]bool, len(names))                  // true for a process that was stopped on purpose, by an order
	paused, held := map[string]bool{}, map[string]bool{} // by a fault and by a condition; a process needs neither to run
	var cuts []Step
	delays := map[string]Span{} // by node

	for o := range orders {
		s := o.step
		i := slices.Index(names, s.Node)
		needsNoProcess := []string{FaultHeal, FaultLook, FaultJoin, faultHold, faultRelease, faultDelay}
		if i < 0 && !slices.Contains(needsNoProcess, s.Kind) {
			o.done <- fmt.Errorf("%w: unknown process %q, expected one of %v", ErrFault, s.Node, names)
			continue
		}

		switch s.Kind {
		case FaultCut, FaultRefuse, FaultHeal, faultDelay:
			if len(links) == 0 {
				o.done <- fmt.Errorf("%w: connections can be cut only if they go through bench's proxies", ErrFault)
				continue
			}

			switch s.Kind {
			case faultDelay:
				delays[s.Node] = s.Delay
			case FaultHeal:
				cuts = nil
			default:
				cuts = append(cuts, s)
			}
			for _, l := range links {
				g := gatesOf(l, cuts)
				g.delay = cmp.Or(delays[l.to], delays[l.from])
				setGates(l, g)
			}
			o.done <- nil

		case faultHold, faultRelease:
			held[s.Node] = s.Kind == faultHold
			if i >= 0 && !paused[s.Node] {
				_ = signalProcess(processes[i], s.Kind) // it may be down
			}
			o.done <- nil

		case FaultPause, FaultResume:
			paused[s.Node] = s.Kind == FaultPause
			if held[s.Node] && s.Kind == FaultResume {
				o.done <- nil
				continue
			}
			o.done <- signalProcess(processes[i], s.Kind)

		case FaultLook:
			o.done <- unexpectedExit(processes, stopped)

		case FaultJoin:
			child, argv, err := launchJoining(p, s)
			if err == nil {
				names = append(names, s.Node)
				commands = append(commands, argv)
				addrs = append(addrs, s.Address)
				processes = append(processes, child)
				stopped = append(stopped, false)
			}
			o.done <- err

		case FaultStart, FaultLaunch, FaultRevive:
			if s.Bin != "" && i <= p.Nodes {
				upgraded := p
				upgraded.Bin = s.Bin
				commands[i] = dev.Commands(upgraded)[i]
			}

			if list := slices.IndexFunc(commands[i], isListFlag); s.Seeds != "" {
				commands[i][list+1] = s.Seeds
			}

			child, err := relaunch(p.Dir, processes[i], commands[i], s)
			if err != nil {
				o.done <- err
				continue
			}
			paused[s.Node] = paused[s.Node] && child.Cmd == processes[i].Cmd // a pause ends with its process
			processes[i] = child
			stopped[i] = false

			addr := addrs[i]
			switch {
			case s.Kind == FaultLaunch:
				o.done <- nil
			case s.Node == dev.GatewayName:
				go func() { o.done <- dev.AwaitGateway(context.Background(), child, addr) }()
			default:
				go func() { o.done <- dev.AwaitNode(context.Background(), child, addr) }()
			}

		default:
			stopped[i] = stopped[i] || s.Kind == FaultKill || s.Kind == FaultTerm
			child := processes[i]
			go func() { o.done <- signalProcess(child, s.Kind) }()
		}
	}

	for _, child := range processes {
		_ = child.Cmd.Process.Signal(syscall.SIGCONT) // it may have exited
	}
	for _, l := range links {
		setGates(l, openGates)
	}
	return processes
}

// isListFlag reports whether an argument is the flag that tells a process the addresses of the nodes.
func isListFlag(arg string) bool { return arg == "--nodes" || arg == "--join" }

// relaunch restarts a process that has exited. If the process is still running, relaunch does nothing for a FaultRevive
// step, and fails for any other.
func relaunch(dir string, old dev.Process, argv []string, s Step) (dev.Process, error) {
	if s.Flag != "" {
		argv = append(slices.Clone(argv), s.Flag)
	}

	switch {
	case dev.HasExited(old):
		return dev.Launch(dir, old.Name, argv)
	case s.Kind == FaultRevive:
		return old, nil
	}
	return old, fmt.Errorf("%w: %s is already running", ErrFault, s.Node)
}

// unexpectedExit returns an error if a process has exited although it was not stopped on purpose.
func unexpectedExit(processes []dev.Process, stopped []bool) error {
	for i, p := range processes {
		if dev.HasExited(p) && !stopped[i] {
			return fmt.Errorf("%w: exited unexpectedly: %s", dev.ErrProcess, dev.DescribeEnd(p))
		}
	}
	return nil
}

// faultSignals maps kinds of step to the signals that they send.
var faultSignals = map[string]syscall.Signal{
	FaultKill:    syscall.SIGKILL,
	FaultTerm:    syscall.SIGTERM,
	FaultPause:   syscall.SIGSTOP,
	FaultResume:  syscall.SIGCONT,
	faultHold:    syscall.SIGSTOP,
	faultRelease: syscall.SIGCONT,
}

// signalProcess sends the signal for a kind of step. After SIGKILL or SIGTERM, it waits for the process to exit.
func signalProcess(p dev.Process, kind string) error {
	if err := p.Cmd.Process.Signal(faultSignals[kind]); err != nil {
		return fmt.Errorf("%w: %s %s: %w", ErrFault, kind, p.Name, err)
	}
	if kind != FaultKill && kind != FaultTerm {
		return nil
	}

	select {
	case <-p.Gone:
		return nil
	case <-time.After(dev.StopGrace):
		_ = p.Cmd.Process.Kill()
		return fmt.Errorf("%w: %s %s: the process was still running after %v", ErrFault, kind, p.Name, dev.StopGrace)
	}
}
