package feed

import "tandem/shard"

// resetShards restarts the copy of each shard for which the finished round found a gap. It returns the reset lines,
// which tell the consumer to forget those shards' users.
//
// Each reset line is preceded by a checkpoint whose token has the shard in the phase Resetting. A consumer that acts on
// the reset and then loses the connection therefore gets the reset and the copy again, even if the missing writes are
// available by then.
func resetShards(f *State, now int64) (lines []Lines) {
	announce := f.checkpointAt == 0 // a checkpoint must come first; a connection always begins with one
	for i := range f.tracks {
		if t := &f.tracks[i]; t.gaps > 0 && t.reply.State != shard.ChangesFound && !t.unavailable {
			p := &f.token.Progress[i]
			*p = Progress{Shard: p.Shard, Phase: Resetting}
			t.hasTarget, t.pageFailures = false, 0
			announce = true
		}
	}

	for i := range f.tracks {
		p := &f.token.Progress[i]
		if p.Phase != Resetting {
			continue
		}

		if announce || f.sinceCheckpoint == CheckpointLines {
			lines = append(lines, checkpoint(f, now, false))
			announce = false
		}
		lines = append(lines, Lines{Shard: p.Shard, Reset: true})
		p.Phase = Waiting
		f.sinceCheckpoint++
	}

	return lines
}

// advanceCopy moves the copy of existing users forward after a round. It marks a Settling shard as Live once the
// shard's position has reached track.target. If no shard's copy is making progress, it also starts to copy the next
// Waiting shard.
func advanceCopy(f *State) {
	scans, next := 0, -1
	for i := range f.tracks {
		t, p := &f.tracks[i], &f.token.Progress[i]
		found := t.reply.State == shard.ChangesFound

		switch {
		case p.Phase == Scanning:
			scans++
		case p.Phase == Waiting && found && next < 0:
			next = i
		case p.Phase == Settling && found:
			// This round began after the last page was read. So the round's horizon (the end of the shard's log) is at
			// or past every write that a page reflected, and the copy is complete at that LSN (rule R53).
			if !t.hasTarget {
				t.target, t.hasTarget = t.reply.Horizon.LSN, true
			}
			if p.Position.LSN >= t.target {
				p.Phase = Live
				f.changed = true
			}
		}
	}

	// Start the next copy at the current end of the shard's log. Setting changed forces a checkpoint with that position
	// before any user is delivered. Without it, a consumer could receive a user, reconnect, start from a later
	// position, and so miss that user's deletion.
	if next >= 0 && scans < maxScans && !hasHealthyScan(f) {
		f.token.Progress[next].Phase = Scanning
		f.token.Progress[next].Position = f.tracks[next].reply.Horizon
		f.changed = true
	}
}

// hasHealthyScan reports whether the copy of some shard is making progress.
func hasHealthyScan(f *State) bool {
	for i := range f.tracks {
		if f.token.Progress[i].Phase == Scanning && !isFailing(&f.tracks[i]) {
			return true
		}
	}

	return false
}

// nextPage returns the request for the next page of the copy, or nil if there is none to read. A shard whose pages have
// failed is read only when no other can be.
func nextPage(f *State) (q *PageQuery) {
	for i, p := range f.token.Progress {
		t := &f.tracks[i]
		if p.Phase != Scanning || t.unavailable {
			continue
		}

		q = &PageQuery{Node: t.node, Shard: p.Shard, After: p.After, Limit: f.pageUsers}
		if !isFailing(t) {
			break
		}
	}

	return q
}

// onPage handles the response to the page request in flight: it returns the page's lines and advances the copy. If the
// first replica has failed the request, onPage sets f.page to repeat it at the other replica.
func onPage(f *State, e *Event) (lines []Lines) {
	q := *f.page
	f.page = nil
	i := indexOf(f, q.Shard)
	t, p := &f.tracks[i], &f.token.Progress[i]

	if e.Page.Reason != "" {
		t.reason = e.Page.Reason
		t.pageFailures++
		f.changed = f.changed || t.pageFailures == 2 // both replicas have failed, so the shard counts as unavailable
		if triedOnlyOne := t.pageFailures%2 == 1; triedOnlyOne {
			q.Node = otherReplica(e.Views[q.Shard], q.Node)
			f.page = &q
		}
		return nil
	}
	t.node, t.pageFailures = q.Node, 0

	// A page vouches for the awaited write only if it is from the same epoch. Otherwise the rounds must reach that
	// write first, and the page is read again.
	reflects := e.Page.Reflects
	if p.Awaited.LSN > 0 && reflects.Epoch != p.Awaited.Epoch {
		return nil
	}
	if reflects.LSN > max(p.Position.LSN, p.Awaited.LSN) {
		p.Awaited = reflects
	}

	size := 1 // the page's bytes; never 0, because it is a divisor
	kept := make([]shard.Record, 0, len(e.Page.Users))
	for _, user := range e.Page.Users {
		size += len(user.ID) + shard.RecordText(&user)
		if user.LSN <= p.Position.LSN { // skip newer users: their writes follow in the feed (rule R53)
			kept = append(kept, user)
		}
	}

	for len(kept) > 0 {
		if f.sinceCheckpoint == CheckpointLines {
			lines = append(lines, checkpoint(f, e.Now, false))
		}

		n := min(len(kept), CheckpointLines-f.sinceCheckpoint)
		lines = append(lines, Lines{Shard: p.Shard, Copies: kept[:n]})
		p.After = kept[n-1].ID
		f.sinceCheckpoint += n
		kept = kept[n:]
	}

	// A short page is the shard's last. After a full one, size the next to about pageBytes, but grow gradually.
	if n := len(e.Page.Users); n < q.Limit {
		p.Phase, p.After = Settling, ""
	} else {
		p.After = e.Page.Users[n-1].ID
		f.pageUsers = max(1, min(n*pageBytes/size, 4*n, f.options.PageUsers))
	}

	return append(lines, checkpoint(f, e.Now, false))
}
