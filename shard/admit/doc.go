// Package admit decides which requests a gateway starts, queues and rejects, and which retries it may send. It has no
// clock and no goroutines: callers pass the time in ns. A function that returns a Gate consumes the one it was given.
//
// # Lanes
//
// Work waits in first-in, first-out queues called lanes. Each node has a lane for reads, one for writes, one for large
// writes and one for the lines of batch requests. Lists and batches have one lane each.
//
// A lane may start a request while it has fewer in flight than half of the gate's free slots. Lanes that are stuck on a
// dead or slow node therefore always leave room for the others, however many they are.
//
// While any single read or small write waits, the other classes of work are limited to a small share. That share is
// never zero, so they keep making progress.
//
// # Deadlines
//
// A request must start while the time left until its deadline is still twice its lane's usual latency. This reserve is
// at least a quarter and at most half of the total time allowed. A request is rejected on arrival if the queue ahead of
// it is predicted to take too long, or later if it misses its start time while queued.
//
// # Retry storms
//
// A rejection costs the gateway nearly as much as a write, because system calls dominate both. Clients that retry
// immediately could use all of its CPU. So if a request immediately follows a rejection on the same connection and
// would have to queue, it is held: its own rejection is delayed by 1 to 6 s, depending on how many are held. Requests
// are also held once the budget for immediate rejections is used up. Held requests are released early, oldest first,
// whenever the gateway has spare capacity.
//
// The gateway's own optional retries draw on a budget that finished work refills.
package admit
