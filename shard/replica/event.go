package replica

import "tandem/shard"

// EventKind identifies what happened to a replica.
type EventKind uint8

// The events. Each comment names the fields of Event that are set. A prefix "leader:" or "backup:" names the role that
// receives the event.
const (
	// Client requests. The node looks the user up (in Cached, then Unwritten, then RocksDB) before it sets Now.

	WriteAsked EventKind = iota + 1 // a write: Change, with the lookup's result in Current and Exists
	GetAsked                        // a get, with the lookup's result in Current and Exists
	CountAsked                      // a count: Users includes every write that was submitted to the disk
	PageAsked                       // a list page, which is read from a scan that was opened before Now

	// Disk events. DiskStored, TablesWritten and DiskWiped are reported in order, so it is always clear whether an
	// event refers to the data from before or after a wipe.

	DiskStored    // the log is synced up to LSN (0 for a snapshot chunk); RocksDB has it up to Written
	TablesWritten // RocksDB has all writes up to Written
	DiskWiped     // all data of the shard is deleted, and the deletion is synced
	DiskRefuses   // writes fail because of Reason; an empty Reason means that they work again
	DataDamaged   // this replica's data is corrupt; Reason says where

	// Events from the lease session and from the node.

	ViewLearnt   // a new View, with FreeFrom and Restarted
	LeaseCame    // a lease for Epoch that is valid until Until
	DrainAsked   // leader: hand over the leadership of Epoch
	DrainOff     // leader: cancel the handover
	NodeStopping // the node is about to stop, so nothing more is served

	// Events of the stream to the peer, and of repairs.

	StreamUp        // the connection to the peer with the number Stream is established
	StreamDown      // that connection broke
	PeerPosition    // leader: the backup's log ends at LSN, in LastEpoch
	PeerStored      // leader: the backup has stored up to LSN (an ack)
	PeerStreamError // leader: the backup cannot store because of Reason
	PeerStoredPiece // leader: the backup has stored the snapshot chunk that was in flight
	FeedDone        // leader: the node has sent repair data up to LSN
	FeedFailed      // leader: the WAL no longer has the entries that the backup needs, or cannot be read
	PositionAsked   // backup: the leader opens its stream number Stream in Epoch, and asks where this log ends
	EntriesCame     // backup: Entries of the leader's log, and its Applied LSN
	LeaderTold      // backup: the leader has applied up to LSN
	SnapshotBegun   // backup: a snapshot begins, in Epoch
	SnapshotCame    // backup: a chunk of the snapshot's Records
	SnapshotEnded   // backup: the snapshot was taken at LSN; with History and the Entries of the request-id window

	Ticked // the timer that SetAlarm requested has fired

	// File reads.

	ReadFailed // a file of the shard could not be read because of Reason; Caller is set if a request needed it
	ReadDue    // it is time to retry the failed read
	ReadsWell  // the retry succeeded

	// Verification and request ids.

	AgesCame       // backup: the Ages of the leader's request ids
	SnapshotSummed // backup: the Digest of the snapshot's users as the leader read them
	ScrubDue       // leader: begin a scrub with Phase ScrubCount or ScrubStart; Users is the user count
	ScrubCame      // a scrub message from the peer, with its dispute in Reason; on a backup, with Caller and Users
	ShardScanned   // the outcome of ScanShard: Phase ScrubResult with Digest, or ScrubFailed
)

// Event is the input of Step. Step never modifies it, but keeps references to it and to its slices. Times are in ns on
// the node's clock.
type Event struct {
	Kind     EventKind
	Shard    int // used by the node to route the event; Step ignores it
	Now      int64
	Caller   shard.Caller
	Change   shard.Change
	Deadline int64

	// Wall is the wall clock in ms since 1970. It is recorded with writes and scrub results, and decides nothing.
	Wall int64

	// Began is set on a WriteAsked, GetAsked or PageAsked if other events may have been handled since its data was
	// read. It is then a time just before that read began, and otherwise 0.
	Began int64

	// Seen is set on a WriteAsked that has Began. The user that was read reflects all writes up to this LSN.
	Seen uint64

	// Unread is set on a WriteAsked or GetAsked whose user is not in memory. Current and Exists are meaningless until a
	// file has been read.
	Unread bool

	Current   shard.Record
	Exists    bool
	More      bool // WriteAsked: another event for this replica follows immediately
	Relayed   bool // WriteAsked, GetAsked: the other replica relayed the request
	Restarted bool
	Broken    bool // PeerStreamError: the stream must be reopened
	Summed    bool // SnapshotEnded: the leader's version sends SnapshotSummed, so the digest must match
	Phase     Phase
	Users     uint64
	Version   uint64 // StreamUp: the protocol version negotiated with the peer; Step ignores it
	OldPeer   bool   // StreamUp: the peer's protocol version does not support scrubs
	Stream    uint64
	Epoch     uint64
	LSN       uint64
	LastEpoch uint64 // epoch of the write at LSN
	Applied   uint64 // the leader's applied LSN
	Written   uint64 // last LSN in RocksDB; 0 if the event does not report it
	Until     int64
	FreeFrom  int64
	View      shard.View
	Entries   []shard.Entry
	Records   []shard.Record
	History   []shard.Position
	Reason    string
	Digest    shard.Digest
	Ages      []uint64
}

// EffectKind identifies what the node must do.
type EffectKind uint8

// The effects. Each comment names the fields of Effect that are set, and the event that the node reports afterwards.
const (
	Answer EffectKind = iota + 1 // send Reply to Caller

	// Disk effects. They take effect in order.

	Persist        // store Entries and sync; report DiskStored
	Wipe           // delete all data of the shard; report DiskWiped
	Drop           // like Wipe, but also delete the files without reading them, since they may be corrupt
	PersistRecords // store Records of a snapshot
	PersistWindow  // store Entries of a snapshot's request-id window
	PersistHistory // complete a snapshot: store LSN, LastEpoch, History and the last Entries, and sync; report DiskStored

	// Messages to the backup, on Stream.

	SendAsk     // ask where its log ends
	SendAppend  // send Entries and the Applied LSN
	SendApplied // the leader has applied up to LSN

	// Messages to the leader, through Caller.

	SendStored      // the backup has stored up to LSN (an ack)
	SendStoredPiece // the backup has stored a snapshot chunk
	SendPosition    // the backup's log ends at LSN, in LastEpoch
	SendStreamError // the backup failed with Reply.Refusal and Reply.Reason

	// Repair effects, on Stream. The shards of a node take turns to send repair data.

	Feed         // send WAL entries that match History, from LSN up to Applied at most; report FeedDone or FeedFailed
	FeedSnapshot // send a snapshot, taken when its turn comes, one chunk per FeedNext; report FeedDone
	FeedNext     // the backup has stored the snapshot chunk in flight, so the next one may take its turn
	FeedOver     // this shard has no repair data in flight, so other shards may take their turn
	BreakStream  // close Stream and open a new one

	SetAlarm        // report Ticked after TellEvery
	Notify          // pass Notice, for Epoch, to the lease session
	Relay           // relay the request Asked to the leader on Stream, and its response back to the caller
	TakeBackRelayed // this replica now leads: resubmit to it the relayed requests that have no response yet

	// ReadUser reads the user that the event Asked refers to from RocksDB's files, which have all writes up to LSN. On
	// success the node reports Asked again, with Began and Seen set; if Asked is a ReadDue, it reports ReadsWell
	// instead. On failure it reports ReadFailed.
	ReadUser
	TryReading // after ReadAgainAfter, report ReadDue for the user of Asked

	// SendScrub sends Phase and Digest at LSN to the peer, with the dispute in Reply.Reason. It goes through Caller if
	// that is set, and otherwise on Stream.
	SendScrub

	// ScanShard opens a scan immediately, and computes the digest of its users after applying Entries to them (see
	// Overlaid). The node then reports ShardScanned with Epoch and LSN.
	ScanShard
)

// Effect is an action that Step asks of the node. Effects must be carried out in order.
type Effect struct {
	Kind      EffectKind
	AtOnce    bool // Feed: send immediately, because the leader holds back new writes until it is done
	Urgent    bool // Feed: the repair is not gaining on new writes, so it has priority
	Phase     Phase
	Caller    shard.Caller
	Notice    shard.Notice
	Stream    uint64
	Epoch     uint64
	LSN       uint64
	LastEpoch uint64
	Applied   uint64
	Entries   []shard.Entry
	Records   []shard.Record
	History   []shard.Position
	Reply     shard.Reply
	Asked     *Event
	Digest    shard.Digest
}
