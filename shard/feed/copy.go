package feed

import "tandem/shard"

// resetShards starts over each shard for which a finished round found a gap, and returns the reset lines.
//
// A checkpoint announces each reset before it is delivered. A consumer that acts on the line and loses the next
// checkpoint therefore gets the reset and the copy again, even if the missing writes have reappeared by then.
func resetShards(f *State, now int64) (lines []Lines) {
	announce := f.checkpointAt == 0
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

		if announce || f.unconfirmed == CheckpointLines {
			lines = append(lines, checkpoint(f, now, false))
			announce = false
		}
		lines = append(lines, Lines{Shard: p.Shard, Reset: true})
		p.Phase = Waiting
		f.unconfirmed++
	}

	return lines
}

// advanceCopy completes the copies that a finished round has settled, and begins the next one if none can proceed.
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
			// The round began after the last page, so no page showed a write beyond its horizon (rule R53).
			if !t.hasTarget {
				t.target, t.hasTarget = t.reply.Horizon.LSN, true
			}
			if p.Position.LSN >= t.target {
				p.Phase = Live
				f.changed = true
			}
		}
	}

	// The checkpoint that follows has the position before any row is delivered. Otherwise a consumer could keep a row
	// whose deletion precedes the position that it gets after reconnecting.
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

// onPage returns the lines of the page in flight, and advances the copy. After a failure at the first replica, it
// leaves a request to the other one in flight.
func onPage(f *State, e *Event) (lines []Lines) {
	q := *f.page
	f.page = nil
	i := indexOf(f, q.Shard)
	t, p := &f.tracks[i], &f.token.Progress[i]

	if e.Page.Reason != "" {
		t.reason = e.Page.Reason
		t.pageFailures++
		f.changed = f.changed || t.pageFailures == 2
		if t.pageFailures%2 == 1 {
			q.Node = otherReplica(e.Views[q.Shard], q.Node)
			f.page = &q
		}
		return nil
	}
	t.node, t.pageFailures = q.Node, 0

	size := 1
	kept := make([]shard.Record, 0, len(e.Page.Users))
	for _, user := range e.Page.Users {
		size += len(user.ID) + len(user.Name) + len(user.Email)
		if user.LSN <= p.Position.LSN { // rule R53
			kept = append(kept, user)
		}
	}

	for len(kept) > 0 {
		if f.unconfirmed == CheckpointLines {
			lines = append(lines, checkpoint(f, e.Now, false))
		}

		n := min(len(kept), CheckpointLines-f.unconfirmed)
		lines = append(lines, Lines{Shard: p.Shard, Copies: kept[:n]})
		p.After = kept[n-1].ID
		f.unconfirmed += n
		kept = kept[n:]
	}

	if n := len(e.Page.Users); n < q.Limit {
		p.Phase, p.After = Settling, ""
	} else {
		p.After = e.Page.Users[n-1].ID
		f.pageUsers = max(1, min(n*pageBytes/size, 4*n, f.options.PageUsers))
	}

	return append(lines, checkpoint(f, e.Now, false))
}
