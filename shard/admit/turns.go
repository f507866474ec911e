package admit

import (
	"slices"
	"time"
)

// TurnLines is the size of a turn, in lines of a batch: one batch of an import, or four of a restore. Small batches
// share a turn, because they mostly wait for the disk.
const TurnLines = 520

const (
	maxTurns   = 4                      // turns that may run at once beside an application
	quietAfter = int64(2 * time.Second) // after so long without a request, an application or a bulk job counts as gone

	// maxTurnWait is well below the time after which the command-line tools give a request up.
	maxTurnWait = int64(4 * time.Second)
)

// Turns is a gateway's queue of bulk requests, which share one Duty; above 1, it lets several run at once. Without an
// application, they all start immediately. The zero value is ready for use.
type Turns struct {
	duty      Duty
	queue     []Waiter
	running   int   // total lines of the requests that have started
	restUntil int64 // the end of the pause that the duty asks for
	usedUntil int64 // an application counts as present until then
}

// IsInteractive reports whether bulk requests yield to a ticket's work.
func IsInteractive(t Ticket) bool {
	switch t.Class {
	case Read, Write, Large, Lookup:
		return !t.Bulk
	}

	return false
}

// NoteRequest records that an application's read or write has ended, took ns after its arrival.
func NoteRequest(t Turns, took, now int64) Turns {
	isIdle := t.running == 0 && now > t.restUntil+quietAfter
	switch {
	case isIdle:
		t.duty = Duty{}
	case took >= Waited && t.duty == Duty{}:
		// The job may be far beyond the nodes' capacity, and gradual cuts would make many requests wait.
		t.duty = Duty{share: leastDuty, cutAt: now}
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

// StartTurns returns the bulk requests that start now. Call it after AskTurn and EndTurn, and once more at the time
// again, unless that is 0.
func StartTurns(t Turns, now int64) (_ Turns, started []Waiter, again int64) {
	for len(t.queue) > 0 {
		head := t.queue[0]

		// It starts when it has waited too long or the application has gone. If it fits, the end of the pause suffices.
		due := min(head.StartBy, t.usedUntil)
		room := max(1, ShareAt(t.duty, maxTurns, now)) * TurnLines
		if t.running == 0 || t.running+head.Cost <= int(room) {
			due = min(due, t.restUntil)
		}
		if now < due {
			return t, started, due
		}

		started = append(started, head)
		t.running += head.Cost
		t.queue = slices.Delete(t.queue, 0, 1)
	}

	return t, started, 0
}
