package router

import (
	"slices"
	"time"

	"tandem/shard"
	"tandem/shard/feed"
	"tandem/wire"
)

// Timeouts for the requests of a change feed, which has no deadline of its own. They matter only for a node whose disk
// hangs, because the link's heartbeat detects a dead node much sooner.
const (
	changesTimeout  = time.Second
	feedPageTimeout = time.Second
)

// ReadChanges sends each node its queries in one frame, and returns a reply for each query. The failure of one node
// does not affect the replies of the others.
func ReadChanges(router *Router, queries []feed.Query) []feed.Reply {
	var frames []NodeFrame
	var indexes [][]int // indexes[i][j] is the index in queries of cursor j in frame i
	for k, q := range queries {
		i := slices.IndexFunc(frames, func(f NodeFrame) bool { return f.node == q.Node })
		if i < 0 {
			i = len(frames)
			frames = append(frames, NodeFrame{node: q.Node, message: &wire.Message{Kind: wire.Changes}})
			indexes = append(indexes, nil)
		}

		cursor := wire.Cursor{Shard: uint64(q.Shard), Origin: q.Origin, After: q.After}
		frames[i].message.Cursors = append(frames[i].message.Cursors, cursor)
		indexes[i] = append(indexes[i], k)
	}

	sent := sendFrames(router, frames)
	replies := make([]feed.Reply, len(queries))
	for i, got := range awaitEach(sent, changesTimeout) {
		for j, reply := range splitEvents(sent.nodes[frames[i].node].Name, frames[i].message.Cursors, got) {
			replies[indexes[i][j]] = reply
		}
	}

	return replies
}

// splitEvents splits a node's response to a Changes frame into one reply for each cursor (shard) in that frame. If the
// request failed or the response does not match the cursors, every reply reports the failure.
func splitEvents(node string, cursors []wire.Cursor, got reply) []feed.Reply {
	// The response has a run for each cursor, and the entries of all runs in one list.
	var runs []wire.Run
	var entries []shard.Entry
	if got.err == nil {
		runs, entries = got.message.Runs, slices.Clone(got.message.Entries)
	}

	replies := make([]feed.Reply, 0, len(cursors))
	for i, run := range runs {
		if len(runs) != len(cursors) || run.Shard != cursors[i].Shard || run.Count > uint64(len(entries)) {
			break
		}

		reply := feed.Reply{Changes: shard.Changes{State: run.State, From: run.From,
			Horizon: run.Horizon, Entries: entries[:run.Count]}}
		if run.State == shard.ChangesUnavailable {
			reply.Reason = node + ": " + got.message.Text
		}
		replies = append(replies, reply)
		entries = entries[run.Count:]
	}
	if len(replies) == len(cursors) && len(entries) == 0 {
		return replies
	}

	failure := feed.Reply{Reason: node + " did not return the requested changes"}
	failure.State = shard.ChangesUnavailable
	if got.err != nil {
		failure.Reason = got.err.Error()
	}

	return slices.Repeat([]feed.Reply{failure}, len(cursors))
}

// ReadFeedPage reads one page of users for a change feed that is copying a shard.
func ReadFeedPage(router *Router, q *feed.PageQuery) feed.Page {
	list := &wire.Message{Kind: wire.List, Shard: uint64(q.Shard), After: []byte(q.After), Limit: uint64(q.Limit)}
	sent := sendFrames(router, []NodeFrame{{node: q.Node, message: list}})

	got := awaitEach(sent, feedPageTimeout)[0]
	if got.err != nil {
		return feed.Page{Reason: got.err.Error()}
	}

	page := got.message
	if page.Kind != wire.Page || page.Shard != list.Shard || len(page.Records) > q.Limit {
		return feed.Page{Reason: sent.nodes[q.Node].Name + " did not return the requested page of users"}
	}

	return feed.Page{Users: page.Records, Reflects: shard.Position{Epoch: page.LastEpoch, LSN: page.LSN}}
}
