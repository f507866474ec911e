package space

import (
	"errors"
	"strings"
)

// The states of a purge, which erases deleted data from the files of one node.
const (
	PurgeRunning = "running"
	PurgeDone    = "purged"
	PurgeFailed  = "failed"
)

// PurgeSchedule is the input of a node's decision to start a purge automatically. Times are in ns.
type PurgeSchedule struct {
	Within      int64 // how long deleted data may stay in files; 0 if there is no limit
	SinceLast   int64 // time since the last complete purge started; negative if the clock was set back
	Failed      bool  // the last purge did not complete
	SinceFailed int64 // time since the purge that did not complete
	InSync      bool  // all shards on this node have both replicas in sync
}

// PurgeDue reports whether a purge must start now, so that no deleted data outlives the limit s.Within. Normally a
// purge is due after three quarters of the limit. While a backup is out of sync, the purge waits until seven eighths in
// case the backup returns: a purge deletes the WAL that a catch-up would read, so the backup would need a snapshot. The
// last eighth is left for the purge itself, and for a few retries.
func PurgeDue(s PurgeSchedule) bool {
	retryAfter := s.Within / 32

	switch {
	case s.Within == 0:
		return false
	case s.Failed && s.SinceFailed < retryAfter: // even if it is overdue, or a failing purge would run without a break
		return false
	case s.SinceLast < 0: // the time since the last purge is unknown, so it may be too long
		return true
	case s.InSync:
		return s.SinceLast >= s.Within/4*3
	}

	return s.SinceLast >= s.Within/8*7
}

// CheckPurgeID returns an error unless id can name a purge: 1 to 64 letters, digits, hyphens and underscores.
func CheckPurgeID(id string) error {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"

	if id == "" || len(id) > 64 || strings.Trim(id, allowed) != "" {
		return errors.New("invalid purge id: expected 1 to 64 letters, digits, - and _")
	}

	return nil
}
