// Command node is a database node: it keeps replicas of shards in RocksDB (package store) and speaks the wire protocol.
//
// # Loops
//
// All state is in the local variables of a few loops; they talk by channels.
//
//	replicas (a few)       owns the states of some replicas; asks replica.Step and carries its effects out
//	lease (one a neighb.)  owns what the two promise each other, and proposes views; asks lease.Step
//	view service           owns this node's state of Raft, which holds the views; asks views.Step
//	disk                   owns the WAL: what is waiting becomes one synced append to it (group commit)
//	tables                 owns all writes to RocksDB, which gets what the log has a while later, merged
//	reads of files         has users read that are in no cache, a few at once, and says when the disk does not give them
//	disk health            looks how long writes take, and says whether the disk is slow, stalled or healthy
//	index                  knows where in the WAL each shard's entries stand
//	sync notes             notes in the data folder how far the WAL is synced
//	damage                 owns the marks of damaged copies, and the file of them
//	pruning                removes segments of the WAL that nobody can need
//	reclaim                compacts replicas whose deleted users cost too much space or scan time
//	purges                 starts a purge of deleted users from all files, on schedule or on request
//	scrubs                 has the replicas of the shards led here compared, and saves the verdicts
//	progress               writes to the log how repairs go on
//	views                  tells the gateways the views
//	names (one a node)     knows the addresses behind another node's name, and where it was reached last
//	link (one a node)      keeps a connection to another node: appends, pings, Raft's messages
//	feeds (one a node)     feeds the backups at another node from the WAL, which a reader beside it reads once
//	relay (one a node)     passes requests on to the leader that a peer is, and its answers back
//	connection (one each)  a reader that hands requests to replicas, a sender that sends all waiting answers at once
//	list (one each)        reads a list's pages from a scan, each when the one before has left
//	connection registry    knows the open connections
//	refusals               knows who was refused, and by whom, and writes it to the log
//	events                 tells whoever watches (WATCH) what happens; other loops tell it, and wait for nobody
//	health                 looks whether the node is ready, and says so in the log and to whoever pings
//
// The main channels, by the names of their fields. A request comes in at the left, and its answer leaves there:
//
//	         frames  +------------+    In     +----------+    Disk     +------+  synced
//	client <=======> | connection | --------> |          | ----------> |      | ========> log, RocksDB
//	                 |            | <-------- | replicas | <---------- | disk |  batches
//	                 +------------+    Out    |          |   Stored,   |      |
//	                    |      |              +----------+   Refusing  +------+
//	                    |      |                ^      |                ^    |
//	                    |      |             In |      | Wants     Disk |    | Health
//	                    |      |       In       |      v                |    v
//	                    |      |              +----------+              |  +-------+
//	                    |      +------------> |  lease   | <------------|--|       |
//	                    |                     +----------+   Disk       |  |       |
//	                    |             States,   ^      |                |  | disk  |
//	                    |             Elected   |      | Asks           |  |health |
//	                    |       In              |      v                |  |       |
//	                    |                     +----------+              |  |       |
//	                    +-------------------> |view serv.| -------------+  |       |
//	                                          |          | <---------------|       |
//	                                          +----------+   Unhealthy     +-------+
//
// A link carries what goes to another node, and brings what that answers:
//
//	replicas ----------- Out ----------------> +------+
//	replicas -- Feeds --> feeds --- Out -----> |      |  frames   connection
//	replicas -- Relays -> relay --- Out -----> | link | <=======> at the other node
//	                                           +------+
//	                                              |
//	replicas <---------- In ----------------------+
//	relay <------------- RelayEvents -------------+
//
// What must not queue behind that has a connection of its own (control.go):
//
//	lease -------------- Urgent -------------> +---------+  frames   connection
//	view service ------- Out ----------------> | control | <=======> at the other node
//	                                           +---------+
//	                                              |
//	lease <------------- In ----------------------+
//	view service <------ Greets ------------------+
//
// And who is told or asked beside that:
//
//	disk -- Index ----> index <-- Lookups -- reader of the WAL <-- feeds, WAL (a line of text)
//	disk -- Synced ---> sync notes; -- Closed --> pruning
//	disk -- Tables ---> tables -- Written, Flushed --> disk
//	disk, replicas -- Damage --> damage
//	lines of text -- Requests --> purges; a purge -- Retire --> pruning; -- Seal --> disk
//	view service -- States -> views -- Out --> connections of gateways; pruning
//	relay -- Out -----> connection; -- In --> replicas (what this node leads itself by now)
//	replicas -- Fetches -> reads of files -- In --> replicas; -- Reads --> leases
//	leases -- Terms --> replicas (views and leases, which go before everything else)
//	lines of text, lists, health, progress, a stop -- Inspect, Opens --> replicas
//
// Views travel one way: view service → leases → replicas. So a lease session knows what it has promised when its
// replicas act on a view.
//
// Work is handed over in batches: a reader hands over all requests that have arrived, a loop does all that waits and
// then sends one list to each receiver, a writer sends one system call. Before each takes what waits it lets every
// other goroutine that can run go first (runtime.Gosched): under load that makes the batches large, and without load it
// costs nothing. Pings, their answers and Raft's messages wait for nobody.
//
// Nothing waits in a circle. A replicas' loop waits only for the disk's queue, which has room for all that can be
// pending, and for the loop that has files read, which waits for nobody; a lease session waits only for replicas; the
// disk and the view service hand results over through channels of one slot, the newest wins; what can be asked again
// (proposals, pings, Raft's messages) is dropped when it does not fit; whoever answers a connection never waits for it:
// one whose queue is full does not read and is closed. Back-pressure is at the edge: a connection with 1,024 requests
// under way is read no further; a request is under way until its answer has left.
//
// # Who reads
//
// Once the node has started, only the loop that owns a replica serves from the column family of its shard. It looks
// users up for gets and writes, in memory only: what is in no cache is read by a goroutine of its own (fetch.go), which
// gives the request back to the loop (rule R26). The loop also opens a scan (OpenScan, some microseconds) for whoever
// wants to read more: lists, snapshots for a backup, and the lines GET, LIST and DIGEST. It opens one when RocksDB has
// what was stored when it was asked (replica.LacksForScan). Who asked reads the scan and closes it. So a scan is of one
// moment in the loop's own order of events, and a column family can be replaced by its loop alone. With a scan the loop
// hands over its counts of the buckets. Those run ahead of the scan, as writes are counted when they are handed to the
// disk; the buckets that have writes which RocksDB is not known to have (replica.BucketsAhead) are therefore counted by
// the scan: a read of some microseconds each, where all 256 would take 1 to 3 ms, many times what 100 users take.
//
// Compactions and purges (reclaim.go, purge.go) get the column family with a replica's inspection. They serve nothing
// from it, and write only the erasure of an expired request-id window.
//
// # What clients can make a node hold
//
// All of it is bounded, by connection and in all:
//
//	requests under way     1,024 a connection; --max-connections
//	frames coming in       4 KiB for the greeting, 64 KiB from gateways, 1 MiB from nodes; a read buffer of 32 KiB each
//	answers                what the system does not take at once counts as unread: 64 KiB of each connection are free,
//	                       beyond that up to --unread-each-mb of each and half of --unread-mb in all; who leaves more
//	                       unread is closed, or takes nothing for 2 s
//	pages of lists         made only when there is a slot for one: --unread-each-mb of them a connection, the other
//	                       half of --unread-mb in all; who waits for 200 ms is told that the node is busy
//	lines of text          4 at a time whose answers may be long, until they are written; LIST at most 1 MiB of users
//	WATCH                  16 connections at a time, 1,024 lines that wait for each, 1,000 lines a second
//	request-id windows     64 MiB a shard; beyond that its leader is busy
//	row caches             a quarter of --cache-mb
//	requests passed on     512 to each peer
//
// STATUS shows how much of that is taken. Neither a loop of replicas nor one of leases waits for any of it.
//
// # How a write travels
//
//  1. conn.go reads the frame and checks it; the write goes to the loop of its shard.
//  2. replica.go looks for the user in memory, or has it read from a file, and asks replica.Step, which
//     sequences the write and says: append to the backup.
//  3. outbox.go encodes the append, and link.go sends it, with those of other shards, in one system call.
//  4. At the backup, conn.go hands the entries to the replica's loop, which makes its part of a batch
//     (store.EntriesPart) for disk.go.
//  5. disk.go appends the parts of all shards to the log, synced, in one batch; the replica's loop hears of it, and
//     "stored" goes back. RocksDB gets it later (tables.go); until then the replica has it in memory.
//  6. At the leader the same happens to its own batch, and only then the answer goes out through the connection's
//     writer.
//
// # Files
//
//	main.go      settings → start → stop
//	config.go    settings and their checks
//	start.go     data folder → bootstrap → loops
//	bootstrap.go what a node does whose store belongs to no cluster yet
//	wiring.go    how the loops are wired: the channels
//	boot.go      what a replica starts from: its meta and the request ids in the log
//	accept.go    the command node accept-loss
//	certs.go     the commands node certs …: making and listing certificates
//	renewcerts.go   and making them anew
//	acceptshard.go  what it does with one shard
//	recover.go   opening a folder in the ways that shard.NextOpen names, and bringing its data up to the log
//	syncnote.go  the loop that notes how far the log is synced, and the stage of the start that judges the log
//	grace.go     waiting until what the process before has promised is over
//	damage.go    the loop that notes which copies of shards are damaged
//	leave.go     handing leaderships over before a stop
//	replica.go   the loop of some replicas
//	serialize.go effects → parts of a batch
//	outbox.go    what a loop sends after a batch of events
//	lease.go     the loop that keeps the lease session with a neighbour
//	viewservice.go  the loop of the view service
//	views.go     the loop that tells gateways the views
//	disk.go      the loop that owns the WAL
//	tables.go    the loop that writes to RocksDB
//	diskhealth.go   the loop that looks how long writes take
//	fetch.go     the loop that has users read from files
//	index.go     the loop that knows where in the WAL entries stand
//	progress.go  the loop that says how repairs go on
//	reclaim.go   the loop that compacts replicas after deletes
//	purges.go    the loop that starts purges, and the line PURGE
//	purge.go     one purge
//	seal.go      the disk loop's part of it
//	pruning.go   the loop that removes old segments of the WAL
//	link.go      the connection to another node
//	relay.go     requests for shards that the peer leads, passed on to it
//	append.go    entries ↔ append frames
//	log.go       the WAL read back
//	feed.go      the loop that feeds backups what they lack of it
//	snapshot.go  a whole shard, for a backup whose lack the log no longer covers
//	listen.go    accepting, and telling frames from text
//	admit.go     TLS: who calls, and what its certificate allows
//	greeting.go  what a node says of itself, and the cluster that its store belongs to
//	refusals.go  the loop that knows who was refused
//	conn.go      a connection that speaks frames
//	send.go      what is sent by it, and what its client leaves unread
//	read.go      counts
//	list.go      lists, page by page
//	page.go      reading a page, and verifying it
//	scrub.go     the scrubber
//	discard.go   the command node discard
//	lines.go     a connection that speaks lines of text
//	answers.go   what each line answers
//	watch.go     WATCH: lines as things happen
//	health.go    whether the node is ready: READY, and the health check
//	unreachable.go  metrics for shards whose two nodes are both unreachable
//	caughtup.go  the stricter check that paces rollouts
//	metrics.go   what Prometheus reads: the loops are asked when it does
//	metriclist.go  the table of it
//	reload.go    settings that are taken while it runs
//	slow.go      where the time of a slow write went
//	histogram.go plain numbers, counted by one loop
package main
