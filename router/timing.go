package router

import (
	"time"

	"tandem/shard"
	"tandem/wire"
)

// Timing breaks down the duration of a request, for the slow-request log and for traces.
type Timing struct {
	Message   *wire.Message // nil for a request that concerns several users
	Start     int64         // when the request arrived
	Duration  int64         // from Start to the outcome
	Attempts  int           // how often it was sent; the first attempts of all its steps count as one
	Responded bool          // false if it ended in an error
	Node      string        // the node that responded, if any
	Peer      string        // the node with the shard's other replica; "" if the shard has since moved off Node
	LastError error         // why earlier attempts failed; ErrNotAttempted if no attempt failed
	Phases    []Phase       // in order
}

// Phase is a named part of a request's duration.
type Phase struct {
	Name     string
	Duration int64
}

// A successful attempt has these phases, in order: PhaseGateway, NodePhases, phaseLink.
const (
	PhaseGateway = "gateway" // the time in the gateway until the request's frame is written
	phaseLink    = "link"    // the remaining time: the network, plus the node's time if it did not report any phases
)

// NodePhases names the durations that a node reports in its response.
var NodePhases = [...]string{
	wire.TimeOfQueue:  "queue",
	wire.TimeOfRead:   "read",
	wire.TimeOfBackup: "backup",
	wire.TimeOfDisk:   "disk",
}

// TotalTime returns the sum of the phases' durations.
func TotalTime(phases []Phase) int64 {
	var total int64
	for _, p := range phases {
		total += p.Duration
	}
	return total
}

// countAttempts returns the number of an operation's attempts. The first attempts of all its steps count as one.
func countAttempts(op *Operation) int {
	if op.step == 0 && op.sent == 0 {
		return 0
	}
	return 1 + op.retries
}

// finishTiming returns the complete timing of a finished operation if that was slow, failed or is traced, and nil
// otherwise.
func finishTiming(router *Router, set *ViewSet, op *Operation, now int64) *Timing {
	op.timing.Duration = now - op.timing.Start
	response := op.Outcome.Message
	if response != nil && op.timing.Duration < int64(router.Config.SlowRequest) && !router.Config.Traced {
		return nil
	}

	t := op.timing // t.Phases so far has one phase for each attempt that was retried
	t.Attempts = countAttempts(op)
	t.Responded = response != nil

	// Without a response, the last phase is named after what the operation was waiting for.
	if response == nil {
		name := failures[op.retry.last].phase
		switch {
		case t.Attempts == 0:
			name = PhaseGateway
		case op.retry.waiting:
			name = failures[timedOut].phase
		}
		t.Phases = append(t.Phases, Phase{Name: name, Duration: t.Duration - TotalTime(t.Phases)})
		return &t
	}

	t.Node = set.Nodes[op.Outcome.node].Name
	if other := shard.PeerIn(op.retry.view, op.Outcome.node); other != shard.NoNode {
		t.Peer = set.Nodes[other].Name
	}

	// If the response is to an earlier attempt, drop the phases that ended after that attempt was written.
	for len(t.Phases) > 0 && t.Start+TotalTime(t.Phases) > response.At {
		t.Phases = t.Phases[:len(t.Phases)-1]
	}

	t.Phases = append(t.Phases, Phase{Name: PhaseGateway, Duration: max(0, response.At-t.Start-TotalTime(t.Phases))})
	for i, micros := range response.Times {
		t.Phases = append(t.Phases, Phase{Name: NodePhases[i], Duration: int64(micros) * int64(time.Microsecond)})
	}
	t.Phases = append(t.Phases, Phase{Name: phaseLink, Duration: max(0, t.Duration-TotalTime(t.Phases))})
	return &t
}
