package replica

import "tandem/shard"

// EventKind is what happened to a replica.
type EventKind uint8

// The events.
const (
	WriteAsked EventKind = iota + 1 // a write; Current and Exists are what Cached or Unwritten has, else RocksDB
	GetAsked                        // a get; Current and Exists likewise, read before Now
	CountAsked                      // Users is the count with every write that was handed to the disk
	PageAsked                       // a view of RocksDB was opened before Now, from which a page is read
	// the disk has stored up to LSN, or a piece of a snapshot if LSN is 0, synced; RocksDB has up to Written
	DiskStored
	TablesWritten // RocksDB has up to Written; reported in order with DiskStored and DiskWiped
	// the disk has dropped all data of the shard, synced; reported in order with DiskStored
	DiskWiped
	DiskRefuses     // the disk refuses writes, Reason says why; "" when it is well again
	DataDamaged     // this node's data of the shard fails its checksum, Reason says where
	ViewLearnt      // View, with FreeFrom and Restarted
	LeaseCame       // of Epoch, up to Until
	DrainAsked      // leader: hand the leadership of Epoch over
	DrainOff        // leader: do not
	NodeStopping    // the node is about to stop: nothing is served any more
	StreamUp        // a connection to the peer stands
	StreamDown      // it broke
	PeerPosition    // leader: the backup's log ends at LSN, in epoch LastEpoch
	PeerStored      // leader: the backup has stored up to LSN
	PeerStreamError // leader: the backup cannot store, Reason says why
	PeerStoredPiece // leader: the backup has stored the piece of the whole shard that was under way
	FeedDone        // leader: the shell has fed up to LSN
	FeedFailed      // leader: the log does not reach back to what the backup lacks, or cannot be read
	PositionAsked   // backup: a stream of the leader's begins, in Epoch, which has the number Stream there
	EntriesCame     // backup: entries of the leader's log
	LeaderTold      // backup: the leader has applied up to LSN
	SnapshotBegun   // backup: the whole shard follows, in Epoch
	SnapshotCame    // backup: Records of it
	// backup: it was the shard as of LSN, with History and the request-id window's Entries
	SnapshotEnded
	Ticked     // an alarm that was asked for has rung
	ReadFailed // a file of the shard could not be read, for Caller if there is one; Reason says why
	ReadDue    // it is time to read once more what could not be read
	ReadsWell  // what could not be read can be

	AgesCame       // backup: the Ages of the leader's request ids
	SnapshotSummed // backup: the Digest of the snapshot's users, as the leader has read them
	ScrubDue       // leader: begin a round of Phase ScrubCount or ScrubStart; Users is as for CountAsked
	ScrubCame      // the peer's scrub message, with its dispute as Reason; at a backup with Caller and Users
	ShardScanned   // the outcome of ScanShard: Phase ScrubResult with Digest, or ScrubFailed
)

// Event is something that happened, with the time of it in ns on the node's clock. Step only reads it, but keeps what
// it points to.
type Event struct {
	Kind     EventKind
	Shard    int // of the replica it is for; Step leaves that to the shell
	Now      int64
	Caller   shard.Caller
	Change   shard.Change
	Deadline int64 // ns on the node's clock
	// of WriteAsked: ms since 1970 on the wall clock; it is kept with the entry, and nothing is decided by it
	Wall int64
	// of WriteAsked, GetAsked and PageAsked: ns before the reading began; 0 if nothing came between it and this step
	Began int64
	Seen  uint64 // of WriteAsked with Began: all writes up to this LSN show in what was read
	// of WriteAsked and GetAsked: Current and Exists say nothing yet, as the user is in no cache and a file must be read
	Unread    bool
	Current   shard.Record
	Exists    bool
	More      bool // of WriteAsked: another event of this replica follows at once
	Relayed   bool // of WriteAsked and GetAsked: the other replica passed it on
	Restarted bool
	Broken    bool // of PeerStreamError: the stream must begin anew
	Summed    bool // of SnapshotEnded: the leader's version sends SnapshotSummed, so it must have come
	Phase     Phase
	Users     uint64
	// of StreamUp: of the protocol, as the shell has agreed it with the peer; the core does not look at it
	Version   uint64
	OldPeer   bool // StreamUp: that version has no scrubs
	Stream    uint64
	Epoch     uint64
	LSN       uint64
	LastEpoch uint64 // epoch of the write at LSN
	Applied   uint64 // the leader's applied LSN
	Written   uint64 // the last LSN that RocksDB has, 0 if that is not said
	Until     int64  // ns
	FreeFrom  int64  // ns
	View      shard.View
	Entries   []shard.Entry
	Records   []shard.Record
	History   []shard.Position
	Reason    string
	Digest    shard.Digest
	Ages      []uint64
}

// EffectKind is what the shell is to do.
type EffectKind uint8

// The effects.
const (
	Answer  EffectKind = iota + 1 // give Reply to Caller
	Persist                       // store Entries, synced, then report DiskStored
	// drop all data of the shard, in order with what is stored before and after; report DiskWiped
	Wipe
	// as Wipe, but the files of the shard's data go, too, unread: they may be damaged; report DiskWiped
	Drop
	PersistRecords // store Records of a snapshot
	PersistWindow  // store Entries of a snapshot's request-id window
	// a snapshot is whole: store LSN, epoch, History and the last Entries of its window, synced, then report DiskStored
	PersistHistory
	SendAsk         // to the backup, on Stream: where does your log end?
	SendAppend      // to the backup, on Stream: Entries, and Applied
	SendApplied     // to the backup, on Stream: applied up to LSN
	SendStored      // to the leader, by Caller: stored up to LSN
	SendStoredPiece // to the leader, by Caller: a piece of the whole shard is stored
	SendPosition    // to the leader, by Caller: the log ends at LSN, in epoch LastEpoch
	SendStreamError // to the leader, by Caller: Reply.Refusal and Reply.Reason
	// to the backup, on Stream: the log from LSN on up to at most Applied, of History, read from the WAL; report FeedDone
	// or FeedFailed
	Feed
	// to the backup, on Stream: the whole shard as of its turn, in pieces, each after FeedNext; report FeedDone
	FeedSnapshot
	FeedNext        // the piece under way is stored, and the next one of the whole shard may take its turn
	FeedOver        // nothing of this shard's repair is under way any more: others may take their turn
	BreakStream     // end Stream and begin another
	SetAlarm        // report Ticked after TellEvery
	Notify          // Notice to the lease session, in Epoch
	Relay           // to the leader, on Stream: what Asked asks for; its answer is the caller's
	TakeBackRelayed // this replica leads now: what was passed on and not answered comes back to it
	// read the user that Asked is about from the files, which hold all up to LSN; then report Asked again, with Began and
	// Seen, or ReadFailed; of ReadDue it is ReadsWell or ReadFailed
	ReadUser
	TryReading // report ReadDue, about the user of Asked, after ReadAgainAfter

	SendScrub // to the peer, by Caller or else on Stream: Phase and Digest at LSN, and the dispute as Reply.Reason
	// open a scan at once, and digest its users with Entries applied (Overlaid); report ShardScanned with Epoch and LSN
	ScanShard
)

// Effect is one thing to do. Effects are carried out in order.
type Effect struct {
	Kind      EffectKind
	AtOnce    bool // of Feed: the leader holds back its new writes until this is done
	Urgent    bool // of Feed: the repair does not gain on new writes, and goes first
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
