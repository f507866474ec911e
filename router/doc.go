// Package router sends reads and writes to the nodes that hold their shards. It maintains the connections (links),
// tracks the views, and retries until the deadline, by the rules in docs/internals/rules.md.
//
// [Do] runs gets and writes, and a [Job] lists, searches, looks up and counts users. [ReadChanges] and
// [ReadFeedPage] send the requests of a change feed. These functions run on the caller's goroutine and pass requests to
// the goroutines of the links. All int64 times are nanoseconds on the boot-time clock.
//
// The client's direct transport runs a router inside an application, and "the gateway" below then means that process.
// So the package imports neither Prometheus nor command-line code: its owner supplies a [Gate] and [Metrics].
//
// # Choosing the cluster
//
// Two clusters can have the same name and settings, and an address can move from one to the other. So each node reports
// its cluster's incarnation (a UUID) in the handshake, and the gateway serves the incarnation of the majority. If there
// is no majority after a second, the gateway serves the most common incarnation, unless there is a tie. The choice
// stands for as long as the gateway runs. With --incarnation, the gateway serves only that cluster.
//
// A node whose incarnation is not the chosen one gets no requests and its views are ignored. The gateway keeps
// redialing it, and both sides report the mismatch.
//
// # Following the nodes
//
// Views refer to nodes by number. At first, the gateway numbers the nodes in the order of --nodes. A node of the served
// cluster can then send a roster, the cluster's own numbered list of nodes, in its handshake or in a wire.Cluster
// frame. From then on the gateway uses the roster with the highest revision, also to decide what a majority is, and
// --nodes only supplies addresses.
//
// Each node number (slot) that is in use has its own links. They are stopped (retired) when the node leaves or another
// node takes its number, so a request for a node number never reaches the wrong node.
//
// A shard can move to another pair of nodes while a request waits. Attempts are therefore counted by node, and each
// retry goes to a replica of the current view.
//
// # Views and failover
//
// The gateway starts with the views of a new cluster. Each node sends its views after the handshake and after every
// change, and for each shard the highest epoch wins. Stale views are harmless: a replica that is not the leader
// forwards the request or refuses it, and the gateway then tries the other replica. A gateway that is cut off from a
// leader is therefore still served, through the backup.
//
// A dead leader is replaced in about 150 ms, within the [Budget] of the requests that were waiting for it:
//
//	ms    leader   backup       gateway
//	0     dies                  the connection breaks, or the attempt times out after 50 ms
//	50             forwards     tries the backup, then both replicas in turn, with pauses of 5 to 15 ms
//	               or refuses
//	90                          no pong: closes its connections to the leader and fails their pending attempts
//	150            takes over   receives the new view and immediately tries the new leader
//	152            responds     has the outcome; all attempts used the same request id
//	240                         the budget ends: under overload, would respond with 503
//
// A request fails before its deadline if both replicas have been unreachable or unable to serve for 1.5 s, or silent
// for 2.5 s. A failed write is reported as uncertain unless every attempt was certainly not executed: there was no
// connection, a queue was full, or the attempt arrived after its deadline.
//
// # Slow machines
//
// Short attempts make failover fast, but on a busy machine they would all fail. So once a request is late, and is using
// Config.Patience, writes get longer to start, lists wait for their responses, and retries slow down. The timeouts of a
// link grow while delays keep occurring; see [Slack]. On a slow network, every attempt and ping gets at least four
// round trips, and a dial that has timed out is repeated with twice the timeout. A node whose path alone keeps being
// late is bypassed; see [Stragglers].
//
// # Slow networks
//
// While a link's bytes keep arriving at the node, the pings and attempts behind them do not time out. Large writes and
// batches take turns in a window, so that they do not expire on their way, and get as long as recent ones have needed.
//
// # Overload
//
// If an attempt's timer fires late, the gateway itself has stalled, so the attempt is extended instead of timing out.
//
// The retry budget limits the gateway's rate of retries. When it is used up, retries at a slow or busy node are
// postponed. Failover is never postponed, because the budget does not apply after a broken connection, a new view, or a
// node's response that it cannot serve the shard.
package router
