package router

import (
	"sync/atomic"
	"time"

	"tandem/shard/admit"
	"tandem/wire"
)

// Bulk writes are large ones, and those of a large batch. On a slow network they would queue for seconds in the sockets
// on their way to the leader and its backup, expire there, and be sent again. So a link has a window: it carries only
// as many bytes of them as the network can move soon. The others wait before their attempt begins (rule R127).
const (
	bulkBytes   = 2 << 10  // a single write of this size is a bulk write
	firstWindow = 32 << 10 // in bytes
	minWindow   = 4 << 10

	// windowDelay is how long the writes of a full window should queue in the network. Pings and leases queue with them.
	windowDelay = 100 * time.Millisecond

	roomPause = 4 * time.Millisecond // how often a write asks for room in a window
)

// flow is the state of a link's sending, which its operations share.
type flow struct {
	load   atomic.Int64           // a semaphore for the bytes of pending bulk writes; see takeRoom
	eldest atomic.Pointer[waiter] // the oldest write that has found no room; may be nil

	// Only runLink's goroutine changes the following fields.
	window atomic.Int64
	moved  atomic.Int64 // when sending last made progress
	slack  atomic.Int64 // how long bulk writes may take, in ns, because recent ones have been slow
	delays admit.Slack  // the delays behind slack; no other goroutine may read it
}

// waiter is a write that waits for room in a window.
type waiter struct {
	rank  int64 // see rankOf
	until int64 // it has left unless it asks again by then
}

// room is the part of a link's window that a request has taken. It is zero unless the request is a bulk write.
type room struct {
	bytes int64
	load  int64 // of the whole link, with these bytes
}

// transmission is what the timeout of an attempt depends on.
type transmission struct {
	link    *Link // may be nil
	sent    int64
	timeout time.Duration
	isBulk  bool
}

// isBatch reports whether a wave has several writes of one caller, which are large together.
func isBatch(w *Wave) bool { return len(w.Operations) > 1 && !w.nested && w.size >= bulkBytes }

// isBulkWrite reports whether an operation's current request is a bulk write.
func isBulkWrite(w *Wave, op *Operation) bool {
	return op.request.Kind == wire.Write && (isBatch(w) || op.size >= bulkBytes)
}

// rankOf returns a bulk write's place among those that wait for room; the lowest goes first. Single writes precede all
// batches. Those take turns wave by wave, because a batch may run for seconds.
func rankOf(w *Wave) int64 {
	if isBatch(w) {
		return w.began + int64(time.Hour)
	}

	return w.began
}

// takeRoom reports whether a bulk write may be sent now, and then adds it to the load. A write yields to one of lower
// rank that waits, or callers that have just been served would take all room.
func takeRoom(f *flow, size, rank, now int64) (room, bool) {
	eldest := f.eldest.Load()
	if eldest != nil && eldest.rank < rank && now < eldest.until {
		return room{}, false
	}

	load := f.load.Add(size)
	if load-size >= f.window.Load() {
		f.load.Add(-size)
		f.eldest.Store(&waiter{rank: rank, until: now + int64(3*roomPause)})
		return room{}, false
	}
	if eldest != nil {
		f.eldest.Store(nil)
	}

	return room{bytes: size, load: load}, true
}

// freeStuckRoom takes the writes out of a full window that have been pending for so long that their shard probably
// hangs. They must not hold up the node's other shards.
func freeStuckRoom(f *flow, pending map[uint64]request, now int64) {
	if f.load.Load() < f.window.Load() {
		return
	}

	for id, r := range pending {
		if r.room.bytes > 0 && now-r.written > int64(maxTransit) {
			f.load.Add(-r.room.bytes)
			r.room.bytes = 0
			pending[id] = r
		}
	}
}

// networkTime returns the part of a write's time that it has spent in the network, also on its way to the backup. A
// smaller window would not speed up the rest, but make fewer writes share a sync.
func networkTime(took time.Duration, response *wire.Message) time.Duration {
	// The backup's sync is not reported. It takes about as long as the leader's, and may have to wait for an earlier one.
	weights := [...]time.Duration{wire.TimeOfQueue: 1, wire.TimeOfRead: 1, wire.TimeOfDisk: 3}

	atNodes := time.Duration(0)
	for i, micros := range response.Times {
		atNodes += weights[i] * time.Duration(micros) * time.Microsecond
	}

	return took - atNodes
}

// nextWindow returns the window after a write that was sent at some load has spent inNetwork. quickest is the link's
// shortest round trip. The window grows only as far as it is used, because a few bytes say little about the network.
func nextWindow(window, load int64, inNetwork, quickest time.Duration) int64 {
	target := windowDelay + transitRoundTrips*quickest
	fitting := load * int64(target) / int64(max(inNetwork, 1))
	if inNetwork > target {
		return max(min(window, fitting), minWindow)
	}

	return max(window, min(fitting, 2*load))
}

// bulkSlack returns how long a bulk write may take at a node. That includes its way on to the backup replica, which no
// ping measures.
func bulkSlack(node *Node) (slack time.Duration) {
	for _, link := range node.Links {
		slack = max(slack, time.Duration(link.flow.slack.Load()))
	}

	return slack
}

// restartedTimeout returns when an operation's latest attempt times out if progress in sending restarts its timeout, or
// 0 without any. Once a later ping is answered, the attempt has been read, and only a bulk write has further to go.
func restartedTimeout(latest *transmission) int64 {
	if latest.link == nil {
		return 0
	}
	moved := latest.link.flow.moved.Load()
	isRead := latest.link.confirmed.Load() >= latest.sent
	if moved <= latest.sent || (isRead && !latest.isBulk) {
		return 0
	}

	return moved + int64(latest.timeout)
}
