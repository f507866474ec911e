package router

import (
	"time"

	"tandem/wire"
)

// Phase is a part of a request's time, in ns: what it went on.
type Phase struct {
	Name     string
	Duration int64
}

// Timing is where the time of a get or a write went, or of another request that was slow.
type Timing struct {
	Message   *wire.Message // nil of what asks for more than one user
	Start     int64         // ns on the boot-time clock
	Duration  int64         // ns
	Attempts  int
	Responded bool
	Node      int     // that answered, if one did
	LastError error   // why earlier tries have failed; ErrNotAttempted if none has
	Phases    []Phase // one after the other
}

// lostTo has what the time of a try went on that brought no answer, with the pause after it.
var lostTo = map[failure]string{none: "silence", silence: "silence", unsent: "connection", broken: "connection",
	unreachable: "connection", notLeader: "new_view", unavailable: "new_view", outdated: "new_view", stuck: "new_view",
	notHere: "new_view", overdue: "busy_node", busy: "busy_node", unsure: "busy_node", diskError: "broken_disk"}

// The shares of the try that was answered, in order: until the gateway sent it, then at the node, as that tells them.
// What is left went on the connection, and on a node that was too quick to tell.
const (
	PhaseGateway = "gateway"
	onConnection = "link"
)

var NodePhases = [...]string{wire.TimeOfQueue: "queue", wire.TimeOfRead: "read", wire.TimeOfBackup: "backup",
	wire.TimeOfDisk: "disk"}

// TotalTime returns the time of all shares, in ns.
func TotalTime(shares []Phase) (took int64) {
	for _, s := range shares {
		took += s.Duration
	}
	return took
}

// closeAccount counts the tries of a get or a write, and returns where its time went if it was slow, failed or is
// traced, else nil. Until then the account has what was lost before each further try, and retry is how far the tries
// got.
func closeAccount(router *Router, a Timing, retry retryState, sent [2]int, o Outcome) *Timing {
	answer := o.Message
	a.Attempts, a.Node, a.Responded = sent[0]+sent[1], o.node, answer != nil
	router.metrics.Attempts.Observe(float64(a.Attempts))
	if answer != nil && a.Duration < int64(router.Config.SlowRequest) && !router.Config.Traced {
		return nil
	}
	kept := a // on the heap, as only those that are kept need be
	if answer == nil {
		last := lostTo[retry.last]
		if retry.waiting {
			last = lostTo[silence]
		}
		if a.Attempts == 0 { // there was no time
			last = PhaseGateway
		}
		kept.Phases = append(kept.Phases, Phase{last, kept.Duration - TotalTime(kept.Phases)})
		return &kept
	}
	for len(kept.Phases) > 0 && kept.Start+TotalTime(kept.Phases) > answer.At { // an earlier try was answered after all
		kept.Phases = kept.Phases[:len(kept.Phases)-1]
	}
	kept.Phases = append(kept.Phases, Phase{PhaseGateway, max(0, answer.At-kept.Start-TotalTime(kept.Phases))})
	for i, us := range answer.Times {
		kept.Phases = append(kept.Phases, Phase{NodePhases[i], int64(us) * int64(time.Microsecond)})
	}
	kept.Phases = append(kept.Phases, Phase{onConnection, max(0, kept.Duration-TotalTime(kept.Phases))})
	return &kept
}
