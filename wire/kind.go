package wire

// Kind is the type of a frame, and the first element of its body.
type Kind uint8

// The frame kinds. A response repeats the Message.ID of its request; replication frames have the ID 0.
const (
	Error       Kind = iota // a request failed, or the connection is about to be closed
	Hello                   // opens the handshake; sent by the dialer
	Welcome                 // response to Hello
	Ping                    // requests a Pong
	Pong                    // response to Ping: the node's clock and its failing health checks
	Get                     // reads one user
	Write                   // creates, updates or deletes one user
	Outcome                 // response to Get and Write
	Count                   // requests the user counts of shards
	Counts                  // response to Count
	List                    // requests a range of one shard's users
	Page                    // response to List; further pages follow if More is set
	Ask                     // leader to backup: starts a stream by asking where the backup's log ends
	Position                // backup to leader: the end of its log, all of which is stored
	Append                  // leader to backup: log entries of one shard, in LSN order
	Stored                  // backup to leader: the log is stored and synced up to LSN
	Applied                 // leader to backup: the log is applied up to LSN
	StreamError             // backup to leader: the stream cannot continue; Code and Text give the reason
	SnapBegin               // leader to backup: starts a snapshot of the shard as of LSN
	SnapData                // leader to backup: a chunk of the snapshot's records
	SnapEnd                 // leader to backup: ends the snapshot; has its epoch history and recent request ids
	LeasePing               // requests leases
	LeasePong               // grants leases
	Raft                    // a Raft message between nodes
	Views                   // node to gateway: the views of all shards
	StoredPiece             // backup to leader: the latest snapshot chunk is stored and synced
	Ages                    // leader to backup, during a repair: the expiry times of the entries' request ids
	SnapSum                 // leader to backup: the count and checksum of the snapshot's users
	Scrub                   // between the replicas of a shard: one phase of comparing their data
	Cluster                 // node to gateway: the cluster's nodes, and where each shard belongs
	Witness                 // leader to witness: log entries after LSN, for the log suffix that it stores
	Fetch                   // backup to witness: requests the stored log entries after LSN
	Suffix                  // response to Fetch: the LSN range that the witness has, and the next entries
	Changes                 // requests the committed writes of shards after given positions
	Events                  // response to Changes
	SnapEvents              // leader to backup: a chunk of the event log, as part of a snapshot
	CountBy                 // like Count, for the users that a filter selects
	ListBy                  // like List, for the users that a filter selects
	Matches                 // response to CountBy: the counts, and also the users if few have the email
	Search                  // scans a part of one shard for the users that a query selects
	Hits                    // response to Search
	Private                 // node to any dialer: the keys of the private attributes
	CopyEnd                 // like Position, for the new replica of a learner that is also the witness
	Copied                  // like Stored, for that replica
	Served                  // leader to a former replica or witness: response to its Fetch, if the shard is served
	Echo                    // tests whether large packets pass; the node responds with the same frame
	Erasures                // like List, for the erasures of a shard
	kindEnd
)
