// Package bus declares the channels between a node's loops, the messages on them, and the functions that send the
// messages or convert them to and from frames. The packages that run loops communicate through it. Its only loop is
// [RunWatch], which passes on the events of all others.
//
// # What a loop takes
//
// Most loops take [Node], which they can only read, and [Replicas], to reach any replica. Everything else that a loop
// uses is a parameter or, if there would be many, a field of a struct in the loop's package, such as disk.WALWiring.
// The types show the direction:
//
//	<-chan T            the loop receives
//	chan<- T            the loop sends
//	chan T              the loop sends, and may first take back a value that is still unread; see [Replace]
//	Latest[T]           the loop reads what another publishes
//	*atomic.Pointer[T]  the loop publishes
//
// Integers and flags use [LatestInt] and [LatestBool] for reading, and *atomic.Int64 and *atomic.Bool for publishing.
//
// The whole [Wiring] goes only to code that deals with most loops: start-up and the handover before a stop, accepted
// connections, whose requests may be for any loop, and the status report, including healing, which surveys it.
//
// # Channels
//
// Each row gives a sender, the field that holds the channel, and the receiver. These channels carry client requests and
// disk writes:
//
//	connection       ReplicaLoop.Requests, In       replicas
//	replicas         Storage.Disk                   WAL loop
//	WAL loop         ReplicaLoop.Stored, DiskError  replicas
//	replicas         Conn.Out                       connection
//	replicas         Storage.Fetches                file reads
//	file reads       ReplicaLoop.In                 replicas
//
// The data connection to another node:
//
//	replicas         Link.CatchUps                  catch-up
//	replicas         Link.Relays, RelayEvents       relay
//	replicas         Link.Out                       link
//	catch-up, relay  Link.Out                       link
//	link             ReplicaLoop.In                 replicas
//	link             Link.RelayEvents               relay
//	relay            Conn.Out                       connection
//	relay            ReplicaLoop.In                 replicas, if this node has become the leader
//	connection       Storage.SnapshotStarts         snapshot starts
//	snapshot starts  ReplicaLoop.In                 replicas
//
// Leases and Raft have a control connection of their own, so that they never queue behind data:
//
//	lease loop       Link.Urgent                    control connection
//	view service     Link.Raft                      control connection
//	control          ViewService.Connections        view service
//	control          LeaseLoop.In                   lease loop (pongs)
//	connection       LeaseLoop.In                   lease loop (pings)
//	connection       ViewService.In, Joins          view service
//	lease loop       ViewService.Proposals          view service
//	view service     ViewService.States, Elected    lease loop; States also to the view broadcast and pruning
//	view service     Storage.Disk                   WAL loop
//	lease loop       ReplicaLoop.Leases             replicas
//	replicas         LeaseLoop.Notices              lease loop
//
// Views travel one way: from the view service to the lease loop to the replicas. The lease loop can therefore take the
// leases that it has granted into account before a replica acts on a view.
//
// Storage:
//
//	WAL loop         Storage.RocksDB                RocksDB loop
//	RocksDB loop     Storage.Written, Flushed       WAL loop
//	both             Storage.DiskHealth             disk health
//	disk health      LeaseLoop.Disk                 lease loop
//	disk health      ViewService.Unhealthy          view service
//	file reads       LeaseLoop.Reads                lease loop
//	WAL loop         Storage.IndexUpdates           WAL index
//	WAL readers      Storage.IndexLookups           WAL index
//	WAL loop         Storage.Synced                 sync notes
//	WAL loop         Storage.ClosedSegments         pruning
//	pruning          Storage.FlushWanted            WAL loop
//	WAL, replicas    Storage.Corruption             corruption marks
//	admin            Purges.Requests                purge schedule
//	purge            Purges.Retire                  pruning
//	purge            Purges.Seal                    WAL loop
//
// Anything else that needs a replica's state or data uses ReplicaLoop.Inspect or ReplicaLoop.Scans.
//
// # Batching
//
// A connection's reader passes on all requests that have arrived as one batch. A loop handles all waiting events, and
// then sends one batch to each receiver. A connection's writer sends all queued frames in one system call. The loops
// and writers first yield with runtime.Gosched, which makes batches large under load and costs nothing when idle.
// Pings, pongs and Raft messages are never delayed.
//
// # Deadlock freedom
//
// There is no cycle of blocking sends:
//
//   - A replica loop blocks only on the WAL loop's queue, which has room for every write that can be pending, and on
//     the loops for file reads, relaying and WATCH, which never block. Its other sends always find room: a corruption
//     report, ReplicaLoop.SnapshotSeen, and the reply to a request.
//   - The lease loop and the loop for snapshot starts block only on replica loops.
//   - The WAL loop and the view service publish results on one-slot channels, where the newest value wins.
//   - Messages that are retried anyway (proposals, pings, Raft messages) are dropped when their queue is full.
//   - Nothing blocks on a client. A connection whose queue is full is closed.
//
// Back-pressure is applied where requests enter the node, in package server.
package bus
