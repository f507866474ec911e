package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"tandem/cli/dev"
	"tandem/internal/host"
	"tandem/wire/textapi"
)

// Site is a running cluster into which faults are injected.
type Site struct {
	Plan  dev.Plan
	Do    Perform
	Limit time.Duration // how long the cluster may take to get back in sync
}

// Note is the result of one step of a disk trial, which tests a node's reaction to a disk fault.
type Note struct {
	Text   string
	Flip   Flipped
	Hits   uint64 // the number of system calls that the injected disk fault affected
	Spared string // why the step was skipped (to protect a shard's only copy); "" if it ran
	Err    error
}

// EndedMark is the prefix of Note.Text for a process that exited unexpectedly.
const EndedMark = "exited unexpectedly "

const (
	retryPause    = 100 * time.Millisecond
	hitTimeout    = 20 * time.Second // how long awaitHit waits; even an idle node writes to its WAL within this time
	startAttempts = 3                // the maximum number of attempts to start a process that exits during start-up
)

// diskStepHandlers holds the handlers for the kinds of step that only disk trials use, or that behave differently in
// disk trials.
var diskStepHandlers = map[string]func(Site, Step) Note{
	FaultFlip:     flipBit,
	FaultCopy:     saveCopy,
	FaultPutBack:  restoreCopy,
	FaultLose:     losePower,
	FaultIll:      injectRule,
	FaultCure:     clearRule,
	FaultAwaitHit: awaitHit,
	FaultScrub:    scrub,
	FaultStart:    startWithRetries,
	FaultRevive:   startWithRetries,
	FaultLook:     checkForExits,
}

// DoDiskStep executes one step of a disk trial.
func DoDiskStep(at Site, s Step) Note {
	if s.Spare {
		if shards := ledWithoutBackup(at.Plan, s.Node); len(shards) > 0 {
			reason := fmt.Sprintf("skipped: %s has the only intact copy of shards %v, which this fault would "+
				"destroy", s.Node, shards)
			return Note{Text: reason, Spared: reason}
		}
	}

	if handle := diskStepHandlers[s.Kind]; handle != nil {
		return handle(at, s)
	}

	err := at.Do(s)
	if errors.Is(err, os.ErrProcessDone) {
		return Note{Text: EndedMark + "before it was killed"}
	}
	return Note{Err: err}
}

// ledWithoutBackup returns the shards that a node leads without an in-sync backup. It queries the other nodes, and
// ignores those that do not respond.
func ledWithoutBackup(p dev.Plan, node string) []int {
	var shards []int
	for i, name := range p.Names {
		if name == node {
			continue
		}
		views, err := dev.QueryJSON[[]View](p.Addrs[i], "VIEW")
		if err != nil {
			continue
		}

		for _, v := range views {
			if v.Leader == node && !v.InSync && !slices.Contains(shards, v.Shard) {
				shards = append(shards, v.Shard)
			}
		}
	}
	return shards
}

func losePower(at Site, s Step) Note {
	return loseUnsynced(dev.DataDir(at.Plan, s.Node), ControlFile(at.Plan, s.Node), s.Chance)
}

func injectRule(at Site, s Step) Note {
	err := SetRule(ControlFile(at.Plan, s.Node), s.Rule)
	return Note{Text: RuleText(s.Rule), Err: err}
}

// clearRule ends a disk fault and reports how many system calls the fault affected.
func clearRule(at Site, s Step) Note {
	control := ControlFile(at.Plan, s.Node)
	state, err := ReadShim(control)
	if err == nil {
		err = SetRule(control, Rule{})
	}
	return Note{Text: fmt.Sprintf("%d system calls affected", state.Hits), Hits: state.Hits, Err: err}
}

// awaitHit waits until the disk fault injected into a node has affected at least one system call.
func awaitHit(at Site, s Step) Note {
	for deadline := time.Now().Add(hitTimeout); time.Now().Before(deadline); time.Sleep(retryPause) {
		if state, err := ReadShim(ControlFile(at.Plan, s.Node)); err != nil || state.Hits > 0 {
			return Note{Err: err}
		}
	}
	return Note{Err: fmt.Errorf("%w: the injected disk fault affected no system call within %v", ErrFault, hitTimeout)}
}

// scrub makes a node read all users of all its shards. The node logs any corruption that it finds.
func scrub(at Site, s Step) Note {
	addr := at.Plan.Addrs[slices.Index(at.Plan.Names, s.Node)]
	replicas, _ := dev.QueryJSON[[]textapi.Replica](addr, "SHARDS") // if this fails, no shard is read

	var failures []string
	for _, r := range replicas {
		if d := AskDigest(addr, r.Shard); d.Error != "" {
			failures = append(failures, fmt.Sprintf("shard %d: %s", r.Shard, d.Error))
		}
	}
	return Note{Text: fmt.Sprintf("%d shards read, errors: %.200s", len(replicas), strings.Join(failures, "; "))}
}

// startWithRetries starts a stopped process, and retries if it exits before it is ready.
func startWithRetries(at Site, s Step) Note {
	var exits []string
	err := at.Do(s)
	for attempt := 1; errors.Is(err, dev.ErrEarlyExit) && attempt < startAttempts; attempt++ {
		exits = append(exits, LastLine(err))
		time.Sleep(retryPause)
		err = at.Do(Step{Kind: FaultRevive, Node: s.Node})
	}

	if len(exits) == 0 {
		return Note{Err: err}
	}
	return Note{Text: fmt.Sprintf("%s%d times: %s", EndedMark, len(exits), exits[0]), Err: err}
}

// checkForExits checks whether a process has exited unexpectedly. It reports an exit in Note.Text rather than Note.Err,
// so that the trial continues.
func checkForExits(at Site, s Step) Note {
	if err := at.Do(s); err != nil {
		return Note{Text: EndedMark + "during the trial: " + LastLine(err)}
	}
	return Note{}
}

// LastLine returns the last line of an error. For a process that exited, the error ends with the last line of the
// process's log.
func LastLine(err error) string {
	text := strings.TrimSuffix(err.Error(), " "+dev.ErrEarlyExit.Error())
	text = strings.TrimRight(text, " )\n")
	return strings.TrimSpace(text[strings.LastIndex(text, "\n")+1:])
}

// StallDisks hangs all syncs for a random time between minStall and maxStall, and waits for stallPause between stalls.
const (
	minStall   = 100 * time.Millisecond
	maxStall   = 300 * time.Millisecond
	stallPause = 200 * time.Millisecond
)

// StallDisks repeatedly hangs the syncs of all nodes at the same time, until ctx ends. The nodes must have loaded
// the fault injection library (see Shims). The seed determines the lengths of the stalls.
func StallDisks(ctx context.Context, p dev.Plan, seed uint64) error {
	random := rand.New(rand.NewPCG(seed, 0))

	for {
		err := setRules(p, Rule{Ops: OpsSync, Files: FilesAll, Action: ActHang})
		time.Sleep(minStall + time.Duration(random.Int64N(int64(maxStall-minStall))))
		if err = errors.Join(err, setRules(p, Rule{})); err != nil {
			return err
		}

		if !host.Sleep(ctx, stallPause) {
			return nil
		}
	}
}

// setRules injects the same disk fault into all nodes.
func setRules(p dev.Plan, r Rule) error {
	var err error
	for _, name := range p.Names {
		err = errors.Join(err, SetRule(ControlFile(p, name), r))
	}

	return err
}
