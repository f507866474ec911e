package sim

import (
	"slices"

	"tandem/shard"
)

// This file has the reboot of a machine, which empties its request-id windows: their times are from the former clock.

// shardRequest identifies a write. The request ids of reservations are unique only within their shard.
type shardRequest struct {
	shard   int
	request shard.RequestID
}

// reboot makes a node that starts after a power loss forget all request ids. A real reboot outlasts every request. So
// while a client may still repeat a write that the node has stored, this counts as a restart of the process instead.
// So it does if the windows are all that the feed has: its consumers would have read them during a real reboot.
func (w *simWorld) reboot(n *simNode) {
	feedsFromWindows := w.options.has(withFeed|withEvents) && w.plan.retention != allEvents
	if w.repeats || feedsFromWindows {
		return
	}

	stored := map[shardRequest]bool{}
	for s, d := range n.disk.shards {
		for _, e := range d.window() {
			stored[shardRequest{s, e.Request}] = true
		}
	}
	needsWindow := func(op *simOp) bool { return stored[shardRequest{op.shard, op.change.Request}] && w.mayBeRepeated(op) }
	if slices.ContainsFunc(w.ops, needsWindow) {
		return
	}

	w.counters["crash: a reboot empties the request-id windows"]++
	w.tracef("the machine of node %d has rebooted", n.number)
	n.forgotten = stored
}

// mayBeRepeated reports whether a leader may yet get an attempt of a request before that attempt's deadline.
func (w *simWorld) mayBeRepeated(op *simOp) bool {
	lastSent := op.invoked + w.plan.budget
	if op.respondedAt > 0 {
		lastSent = op.respondedAt
	}

	return w.now < lastSent+2*attemptTimeout
}

// windowAtStart returns the writes that a node's new process finds in the request-id window of shard s.
func (n *simNode) windowAtStart(s int) []shard.Entry {
	forgotten := func(e shard.Entry) bool { return n.forgotten[shardRequest{s, e.Request}] }

	return slices.DeleteFunc(n.disk.shards[s].window(), forgotten)
}

// isForgotten reports whether a reboot has removed a write of shard s from some node's memory.
func (w *simWorld) isForgotten(s int, at shard.Position) bool {
	request := w.written[[3]uint64{uint64(s), at.Epoch, at.LSN}].Request

	return slices.ContainsFunc(w.nodes, func(n *simNode) bool { return n.forgotten[shardRequest{s, request}] })
}
