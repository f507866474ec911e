package replica

import (
	"slices"
	"sort"

	"tandem/shard"
)

// onChanges serves a read of the change feed: it takes the writes after a position from the request-id window. The
// response is held back until everything that it may include is committed, as the response to a count is (rule R51).
func onChanges(r *State, e *Event) {
	history := r.Log.History
	chunks := r.Log.Window.Chunks
	horizon := r.Log.Submitted
	c := &shard.Changes{From: e.Query.After, Horizon: positionAt(history, horizon), History: history}

	switch {
	case e.Query.Origin == shard.FromOldest && len(chunks) > 0:
		c.From = positionAt(history, min(chunks[0].Writes[0].LSN-1, horizon))
	case e.Query.Origin != shard.FromPosition:
		c.From = c.Horizon
	}

	// The consumer's position must be in this log, with the same epoch. After an operator has accepted a data loss, the
	// same LSN can belong to a different write (rule R52).
	if c.From.LSN > horizon || c.From != positionAt(history, c.From.LSN) {
		c.State = shard.ChangesDiverged
	} else {
		c.Entries = entriesAfter(chunks, c.From.LSN, horizon, e.Query.MaxBytes)
		if len(c.Entries) == 0 && c.From.LSN < horizon {
			c.State = shard.ChangesExpired
		}
	}

	// An erasure follows what it covers, so the window has all that concern these entries. One beyond the horizon may
	// yet be lost, with the delete before it (rule R129).
	erased := shard.Erased{}
	c.LastErasure = horizon
	if len(chunks) > 0 {
		c.LastErasure = min(chunks[0].Writes[0].LSN-1, horizon)
	}
	for _, erasure := range slices.Backward(r.Log.Window.Erasures) {
		if erasure.LSN > horizon {
			continue
		}
		c.LastErasure = max(c.LastErasure, erasure.LSN)
		if erasure.LSN <= c.From.LSN {
			break
		}
		erased[erasure.Hash] = max(erased[erasure.Hash], erasure.LSN)
	}
	shard.Withhold(c.Entries, erased)

	holdBack(r, e, horizon, shard.Reply{Changes: c, Touched: 1})
}

// positionAt returns the position of an LSN in a log.
func positionAt(history []shard.Position, lsn uint64) shard.Position {
	return shard.Position{Epoch: shard.EpochAt(history, lsn), LSN: lsn}
}

// entriesAfter returns the consecutive entries of a request-id window with from < LSN <= to. It stops after the entry
// that reaches maxBytes, or at a missing LSN, so it returns nothing if from+1 is missing. LSNs can be missing because a
// backup that catches up does not add writes whose request ids have expired.
func entriesAfter(chunks []Chunk, from, to uint64, maxBytes int) (entries []shard.Entry) {
	first := sort.Search(len(chunks), func(i int) bool { return chunks[i].Writes[len(chunks[i].Writes)-1].LSN > from })

	size := 0
	for _, c := range chunks[first:] {
		text := textOf(&c)
		for i := range c.Writes {
			lsn := c.Writes[i].LSN
			if lsn <= from {
				continue
			}
			if lsn > to || lsn != from+uint64(len(entries))+1 {
				return entries
			}

			entry := entryOf(&c.Writes[i], text)
			entries = append(entries, *shard.EventOf(&entry))
			size += shard.ChangeSize(&entries[len(entries)-1])
			if size >= maxBytes {
				return entries
			}
		}
	}

	return entries
}
