// Package admit decides which requests a gateway starts, queues and rejects, and which retries it may send. It has no
// clock and no goroutines: callers pass the time in ns. A function that returns a Gate consumes the one it was given.
//
// # Lanes
//
// Work waits in lanes, first in, first out. Each node has a lane for reads, one for writes, one for large writes and
// one for the lines of batches. Lists and batches have one lane each.
//
// A lane may start a request while it has fewer in flight than half of the gate's free slots. Lanes that are stuck on a
// dead or slow node therefore always leave room for the others, however many they are.
//
// While any single read or small write waits, the other classes shrink to a small share. It is never zero, so they
// keep making progress.
//
// # Deadlines
//
// A request must start while twice its lane's usual latency is left of its deadline: at least a quarter, at most half.
// It is rejected on arrival if the queue ahead of it is predicted to take longer, or later if that was not foreseen.
//
// # Retry storms
//
// A rejection costs the gateway nearly as much as a write, because system calls dominate both. Clients that retry
// immediately could use all of its CPU. So a request that follows a rejection on its connection immediately, and meets
// a queue, is held: its own rejection is delayed, for 1 to 6 s by the number held. So is any request beyond a budget
// of immediate rejections. Held requests are released earlier, oldest first, whenever the gateway has room for more.
//
// The gateway's own optional retries draw on a budget that finished work refills.
package admit
