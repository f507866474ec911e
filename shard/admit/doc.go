// Package admit decides which requests a gateway starts, queues and rejects, and which retries it may send. It has no
// clock and no goroutines: callers pass the time in ns. After calling a function that returns a Gate, use only the
// returned Gate, because it shares memory with the argument.
//
// # Lanes
//
// Work waits in first-in, first-out queues called lanes. Each node has a lane for reads, one for writes, one for large
// writes and one for the lines of batch requests. Lists, lookups by email and batches have one lane each.
//
// The gate has Limits.InFlight slots, and each running request takes one. A lane may start a request only while the
// lane's running requests number less than half of the free slots. Lanes that are stuck on a dead or slow node
// therefore leave slots for the other lanes.
//
// While any read or small write is queued, the other classes may have only a little work in flight. They may always
// have some, so they keep making progress.
//
// # Deadlines
//
// A request may start only while a reserve of time remains before its deadline. The reserve is twice its lane's average
// latency, but at most half of the total time allowed. A request is rejected on arrival if the queue ahead of it is
// predicted to take too long. A queued request is rejected once less than the reserve remains.
//
// # Patience
//
// On a busy machine, requests miss their deadline although the cluster could serve them all. A ticket may therefore
// have patience, by which its deadline is extended. That applies only while the gate has seen no backlog for two
// seconds, so an overload is shed as early as without patience; see [IsOverloaded]. The timeouts of
// connections to the nodes grow on such a machine too; see [Slack].
//
// # Retry storms
//
// A rejection costs the gateway nearly as much as a write, because system calls dominate both. Clients that retry
// immediately could use all of the gateway's CPU. So if a request immediately follows a rejection on the same
// connection and would have to queue, it is held: its own rejection is delayed by 1 to 6 s, depending on how many are
// held. Requests are also held when immediate rejections exceed a rate limit. Held requests are released early, oldest
// first, whenever the gateway has spare capacity.
//
// The gateway's own retries at slow or busy nodes draw on the retry budget, which each finished request refills a
// little.
//
// # Bulk work
//
// Bulk work runs in steps, and pauses after each according to a [Duty], which falls when a read or write has waited and
// otherwise grows back. Each node has one for its own jobs, and each gateway one for bulk requests; see [Turns].
//
// # Direct clients
//
// No gate sees all direct clients. Each slows down by itself when a node refuses its writes; see [Pace].
package admit
