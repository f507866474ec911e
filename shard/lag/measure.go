package lag

import (
	"time"

	"tandem/shard"
)

const (
	// A lag is a multiple of the measured delay.
	delaysPerMessage = 4 // a silence can span two delays, and the next ones may be twice as long
	delaysPerSync    = 3 // a sync first waits for the one in flight, and one more is to spare

	// A delay that is not repeated within repeatsWithin was a fault, and the next fault must be found just as fast.
	repeatsWithin = int64(time.Second)

	// Slow syncs postpone the takeover from another disk, so they are forgotten this soon after a much faster one.
	recoveredWithin = int64(time.Second)

	quickSync = int64(5 * time.Millisecond) // every wait has room for such a sync
)

// Delays holds the recent delays of the messages between two nodes.
type Delays struct {
	Longest  Peak // the longest, even if it has occurred only once
	Repeated Peak // the longest of which there have been two
}

// NoteDelay records a delay of something that was awaited since the time began. It repeats only a delay that had ended
// by then, so a pause that several messages have met counts once.
func NoteDelay(d Delays, delay, began, now int64) Delays {
	switch since := began - d.Longest.From; {
	case since > repeatsWithin:
		d.Longest = d.Repeated // the longest was not repeated in time, so forget it
	case since >= 0:
		d.Repeated = Raise(d.Repeated, min(delay, Of(d.Longest, began)), now)
	}
	d.Longest = Raise(d.Longest, delay, now)

	return d
}

// ForMessage returns the time to allow for a message, given how late the recent ones were.
func ForMessage(delay int64) int64 { return delaysPerMessage * delay }

// NoteSync returns the peak of a disk's syncs after one has finished. A sync in flight does not count, so a disk that
// hangs is no reason to wait longer.
func NoteSync(p Peak, took, now int64) Peak {
	left := Of(p, now)
	if hasRecovered := took < left/4; hasRecovered && p.Until > now+recoveredWithin {
		return Peak{Delay: left, From: now, Until: now + recoveredWithin}
	}

	return Raise(p, took-quickSync, now)
}

// IsMerelySlow reports whether a disk that is late still finishes its syncs, given how long the recent ones took. One
// that hangs finishes none, so its peak stays low, or fades.
func IsMerelySlow(took int64) bool { return took > 8*quickSync }

// ForSync returns the time to allow for a sync, given how long the recent ones took.
func ForSync(took int64) int64 { return delaysPerSync * took }

// Pause is the latest time for which a loop did not run.
type Pause struct{ Length, End int64 }

// NotePause returns the latest pause, given when the loop last ran.
func NotePause(p Pause, last, now int64) Pause {
	if last > 0 && now-last > shard.PauseGap {
		return Pause{Length: now - last, End: now}
	}

	return p
}

// Silence returns the time since another node was heard, without this process's latest pause, during which its messages
// may have queued here. Earlier pauses are part of Lag.Message, and subtracting them too would multiply the two.
func Silence(p Pause, heardAt, now int64) int64 {
	paused := min(max(p.End-heardAt, 0), p.Length) // the part of the pause that came after heardAt

	return now - heardAt - paused
}
