package admit

import (
	"math"
	"slices"
	"time"
)

const (
	// Waited is the latency, in ns, from which a read or write has waited for other work.
	Waited = int64(40 * time.Millisecond)

	// CutEvery is the least time between two cuts of a Duty, so that one stall counts once. It is also the usual period
	// of a CPU quota.
	CutEvery = int64(100 * time.Millisecond)

	cutTo       = 0.75
	doubleEvery = int64(3 * time.Second)
	leastDuty   = 0.2                // of the limit, so that bulk work never starves
	maxPause    = int64(time.Second) // a step that hung says nothing about the cost of the next one

	// quotaPerJob lets a flush and a compaction run together within a CPU quota. A process that exceeds its quota is
	// stopped for the rest of the period, with its requests and lease renewals.
	quotaPerJob = 0.4
)

// Duty is the share of its time for which a bulk job may work. The zero value has never been cut.
type Duty struct {
	share float64
	cutAt int64
}

// ShareAt returns a duty's share, which grows back to limit after a cut.
func ShareAt(d Duty, limit float64, now int64) float64 {
	if d.share == 0 {
		return limit
	}
	return min(d.share*math.Exp2(float64(now-d.cutAt)/float64(doubleEvery)), limit)
}

// Cut returns the duty after a request has waited.
func Cut(d Duty, limit float64, now int64) Duty {
	if now-d.cutAt < CutEvery {
		return d
	}
	return Duty{max(cutTo*ShareAt(d, limit, now), leastDuty*min(limit, 1)), now}
}

// Pause returns how many ns a job with the given share rests after a step that took worked ns.
func Pause(share float64, worked int64) int64 {
	return int64(min(float64(worked)*max(1/share-1, 0), float64(maxPause)))
}

// JobLimit returns the highest share of a job on a node with a quota of so many CPUs, or 0 for none.
func JobLimit(quota float64) float64 {
	if quota == 0 {
		return 1
	}
	return min(quotaPerJob*quota, 1)
}

// CompactionShare returns the share of compactions, given how many flushes have begun since they last had nothing to
// do. Each flush adds old versions, so compactions yield to requests only until the first, and get all of a quota from
// the third on.
func CompactionShare(share, limit float64, flushes int) float64 {
	if flushes == 0 {
		return share
	}
	return min(limit*float64(flushes), 1)
}

// TurnLines is the size of a turn, in lines of a batch: one batch of an import, or four of a restore. Small batches
// share a turn, because they mostly wait for the disk.
const TurnLines = 520

const (
	maxTurns   = 4 // turns that may run at once beside an application
	quietAfter = int64(2 * time.Second)

	// maxTurnWait is well below the time after which the command-line tools give a request up.
	maxTurnWait = int64(4 * time.Second)
)

// Turns is a gateway's queue of bulk requests, which share one Duty; above 1, it lets several run at once. Without an
// application, they all start immediately. The zero value is ready for use.
type Turns struct {
	duty      Duty
	queue     []Waiter
	running   int // total lines of the requests that have started
	restUntil int64
	usedUntil int64 // an application counts as present until then
}

// IsInteractive reports whether bulk requests yield to a ticket's work.
func IsInteractive(t Ticket) bool {
	return !t.Bulk && (t.Class == Read || t.Class == Write || t.Class == Large || t.Class == Lookup)
}

// NoteRequest records that an application's read or write has ended, took ns after its arrival.
func NoteRequest(t Turns, took, now int64) Turns {
	isIdle := t.running == 0 && now > t.restUntil+quietAfter
	switch {
	case isIdle:
		t.duty = Duty{}
	case took >= Waited && t.duty == Duty{}:
		t.duty = Duty{leastDuty, now} // the job may be far beyond the nodes' capacity, and cuts would take many waits
	case took >= Waited:
		t.duty = Cut(t.duty, maxTurns, now)
	}
	t.usedUntil = now + quietAfter

	return t
}

// AskTurn queues a bulk request.
func AskTurn(t Turns, who any, lines int, now int64) Turns {
	t.queue = append(t.queue, Waiter{Who: who, Cost: lines, StartBy: now + maxTurnWait})
	return t
}

// EndTurn records that a bulk request has ended after running for took ns.
func EndTurn(t Turns, lines int, took, now int64) Turns {
	t.running -= lines
	t.restUntil = max(t.restUntil, now+Pause(ShareAt(t.duty, maxTurns, now), took))
	return t
}

// StartTurns returns the bulk requests that start now. Call it after AskTurn and EndTurn, and at again if not 0.
func StartTurns(t Turns, now int64) (_ Turns, started []Waiter, again int64) {
	for len(t.queue) > 0 {
		due := min(t.queue[0].StartBy, t.usedUntil)
		room := max(1, ShareAt(t.duty, maxTurns, now)) * TurnLines
		if t.running == 0 || t.running+t.queue[0].Cost <= int(room) {
			due = min(due, t.restUntil)
		}
		if now < due {
			return t, started, due
		}

		started = append(started, t.queue[0])
		t.running += t.queue[0].Cost
		t.queue = slices.Delete(t.queue, 0, 1)
	}

	return t, started, 0
}
