package router

import (
	"fmt"

	"tandem/shard"
	"tandem/wire"
	"tandem/wire/api"
)

// readList serves a query from the shards' stored counts or from an index. It counts the users of each shard, plans the
// page from those counts, and reads it from the nodes that supplied them.
func readList(router *Router, j *Job) (err error) {
	q := j.query
	result := &j.Result

	if j.counts.nodes == nil { // otherwise the attempt resumes after errLargePage
		j.counts, err = CountAll(router, j.plan.indexed, j.excluded, j.turn, j.attemptEnd, j.Cancel)
		endQueryPhase(j, PhaseCounts)
	}
	result.Total = j.counts.Total
	result.NodesTouched = j.counts.NodesTouched
	if err != nil || q.Search.Count {
		return err
	}

	// A lookup by email was admitted without memory for a page, which it needs after all if it has many matches.
	if !IsSmallLookup(j.counts) && j.admitted&CostPage == 0 {
		return errLargePage
	}
	defer endQueryPhase(j, PhasePages)

	// An empty page would end paging by cursor early. So skip shards that were emptied after the count.
	next := j.Shard
	for {
		var frames []NodeFrame
		var failed int
		frames, next = PlanPage(router.Layout, *q, next, j.counts)
		result.Users, result.Total, failed, err = ReadPage(router, frames, j.counts, q.Limit, j.attemptEnd, j.Cancel)
		if err != nil {
			return retryWithout(router, j, frames[failed], err)
		}
		if !q.Walk {
			return nil
		}
		if len(result.Users) > 0 || next >= router.Layout.Shards {
			break
		}
	}

	mayHaveMore := len(result.Users) == int(q.Limit) || next < router.Layout.Shards
	if mayHaveMore {
		last := &result.Users[len(result.Users)-1]
		result.Next = api.EncodeCursor(last.ID)
	}

	return nil
}

// PlanPage returns the frames that read one page of a list from the nodes that produced the counts. When paging by
// cursor, the page starts in the shard numbered first. next is the first non-empty shard after the page, or l.Shards if
// there is none.
func PlanPage(l shard.Layout, q api.ListQuery, first int, c ShardCounts) (frames []NodeFrame, next int) {
	// Choose the shards of the page.
	var segments []shard.Segment
	var after []byte
	cursorShard, _ := shard.ShardOf(l, q.After)
	switch {
	case !q.Walk:
		segments = shard.PlanOffset(c.counts, q.Offset, q.Limit)
	case q.After != "" && first == cursorShard && c.counts[first] > 0: // continue within the cursor's shard
		segments = shard.PlanAfter(c.counts, first, q.Limit)
		after = []byte(q.After)
	default: // begin with the shard's first user, as if the earlier shards were empty
		fromFirst := append(make([]uint64, first), c.counts[first:]...)
		segments = shard.PlanOffset(fromFirst, 0, q.Limit)
	}

	next = first
	remaining := q.Limit
	for i, segment := range segments {
		// Request a full page from each shard: a shard may have grown since it was counted, and requesting only the
		// counted number would then skip some of its users. The exception is the last shard when paging by offset: that
		// shard is asked only for as many users as the page still has room for.
		m := newQuery(wire.List, wire.ListBy, c.filter)
		m.Shard = uint64(segment.Shard)
		m.Survey = c.survey.revision
		m.Offset, m.Limit = segment.Offset, q.Limit
		if !q.Walk && i == len(segments)-1 {
			m.Limit = remaining
		}
		if i == 0 {
			m.After = after
		}

		frames = append(frames, NodeFrame{node: c.nodes[segment.Shard], message: m, small: IsSmallLookup(c)})
		remaining -= segment.Limit
		next = segment.Shard + 1
	}

	for next < l.Shards && c.counts[next] == 0 {
		next++
	}
	return frames, next
}

// ReadPage sends the frames of a page and returns up to limit users, in frame order. On an error, failed is the index
// of the frame that caused it.
//
// total is the number of selected users. For each shard that was read, total includes the count that came with
// the page rather than the older count in c, so that total is consistent with the page.
func ReadPage(router *Router, frames []NodeFrame, c ShardCounts, limit uint64, deadline int64, cancel <-chan struct{}) (
	users []shard.Record, total uint64, failed int, err error) {
	responses := pagesFromCounts(frames, c)
	if len(responses) < len(frames) {
		responses, failed, err = awaitAll(router, sendFrames(router, frames), deadline, cancel)
		if err != nil {
			return nil, 0, failed, err
		}
	}

	total = c.Total
	for i, page := range responses {
		requested := frames[i].message
		n := uint64(len(page.Records))
		isRequested := page.Kind == wire.Page && page.Shard == requested.Shard
		if !isRequested || n > requested.Limit || n > page.Users {
			node := router.Views.Load().Nodes[frames[i].node].Name
			return nil, 0, i, fmt.Errorf("%s did not return the requested page of users", node)
		}

		total += page.Users - c.counts[requested.Shard]
		room := limit - uint64(len(users))
		users = append(users, page.Records[:min(n, room)]...)
	}
	return users, total, 0, nil
}

// pagesFromCounts builds the responses to a page's frames from the users that the nodes sent along with their counts,
// which saves a second request. It stops at the first frame that those users cannot satisfy.
func pagesFromCounts(frames []NodeFrame, c ShardCounts) (pages []*wire.Message) {
	for _, f := range frames {
		m := f.message
		users := c.users[m.Shard]
		if len(m.After) > 0 || m.Offset >= uint64(len(users)) {
			break
		}

		end := min(m.Offset+m.Limit, uint64(len(users)))
		pages = append(pages, &wire.Message{Kind: wire.Page, Shard: m.Shard, Users: uint64(len(users)),
			Records: users[m.Offset:end]})
	}
	return pages
}

// maxLookupUsers is the number of matches up to which a lookup by email is about as cheap as a few reads by id.
const maxLookupUsers = 8

// IsLookup reports whether a filter is a lookup by email, which usually selects at most one user.
func IsLookup(f shard.Filter) bool { return f.Fields&shard.HasEmail != 0 }

// IsSmallLookup reports whether the counts are those of a lookup with few matches.
func IsSmallLookup(c ShardCounts) bool { return IsLookup(c.filter) && c.Total <= maxLookupUsers }

// newQuery returns the message for a count or a list. The message has the kind plain if the filter f is empty, and the
// kind filtered otherwise.
func newQuery(plain, filtered wire.Kind, f shard.Filter) *wire.Message {
	if f.Fields == 0 {
		return &wire.Message{Kind: plain}
	}
	return &wire.Message{Kind: filtered, Fields: f.Fields, Record: shard.Record{Email: f.Email, Group: f.Group}}
}
