package cluster

import (
	"errors"
	"strings"
	"time"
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
	Bin    string // for a start: the directory of the binary to run from now on; "" for no change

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
