package replica

import "tandem/shard"

// State is the state of one shard's replica on one node. Step takes it and returns it by value, but reuses its slices
// and maps, so only the latest value is valid. Times are in ns on the node's clock.
//
// CheckStep asserts the invariants that are stated here and at the types of the fields.
type State struct {
	Shard, Self int
	Name, Peer  string // names of this node and of the other replica's node, for messages

	// View is the latest view that this process has learned.
	//
	// Invariant: once Known, it names two different nodes, one of which is Self. It changes only to a later epoch.
	View shard.View

	Known           bool  // this process has learned a view (rule R8); invariant: it never reverts to false
	Restarted       bool  // the leader restarted during this view, so it may not serve in it (rules R8, R9)
	FreeFrom        int64 // when a leader without a backup may begin to serve (rule R5)
	LeaseUntil      int64 // when the lease expires; invariant: a new epoch begins without one (rule R3)
	NotServingSince int64 // when the replica was first found not serving; 0 while it serves

	// CompleteSince is the time since which this node's disk has held every acknowledged write. A read that began earlier
	// may be stale.
	CompleteSince int64

	Stopping  bool // the node is about to stop; invariant: it never reverts to false
	Damage    Damage
	ReadError string // why a file of this replica cannot be read; "" if no such file is known
	Log       Log
	Cache     Cache
	Stream    Stream
	Leading   Leading
	Repair    Repair
	Backing   Backing
	Scrub     Scrub
	Waiting   []Waiting
}

// Pending is a write that the leader has sequenced but not yet applied.
type Pending struct {
	Entry   *shard.Entry // immutable
	Touched int          // how many nodes must store it
	Caller  shard.Caller
}

// Waiting is a response that is held back until the log is applied up to LSN.
type Waiting struct {
	LSN    uint64
	Until  int64 // when it times out
	Caller shard.Caller
	Reply  shard.Reply
}

// Damage describes the corruption of a replica's data.
type Damage struct {
	Reason string // "" if the data is intact
	At     int64  // when the corruption was found

	// Epoch is the epoch in which the corruption was found, or 0 while no view is known. A proposal from that epoch to
	// readmit this replica may still be accepted, so the data is dropped only in a later epoch.
	Epoch uint64
}

// Log is this node's log of the shard, and the state of its disk.
//
// Invariant: neither Applied nor Overlay.Written exceeds Submitted, and none of the three decreases except through a
// wipe. Written may exceed Applied, because RocksDB can get a write before DiskStored reports it (rule R1).
type Log struct {
	Applied uint64 // last LSN that this node has stored and synced

	// Submitted is the last LSN that was submitted to this node's disk.
	//
	// Invariant: a leader whose backup is in sync submits only entries that the backup has acked (I1). So does a leader
	// that requires acks, for entries after the barrier (rule R7).
	Submitted uint64

	DiskError string // why this node's disk fails writes; "" while it is healthy
	Wiping    int    // wipes in flight; invariant: not negative

	// History has the position of the first entry of each epoch that has entries (rule R11).
	//
	// Invariant: epochs and LSNs increase strictly, and no LSN exceeds Submitted.
	History []shard.Position

	Window  Window
	Ages    Ages
	Overlay Overlay
}

// Overlay holds the entries that RocksDB does not have yet, because it is written later than the WAL.
//
// Invariant: Stored ends at Log.Applied, and Storing ends at Log.Submitted, unless they are empty.
type Overlay struct {
	Written uint64                  // last LSN in RocksDB
	Storing [][]shard.Entry         // batches that are submitted but not stored, in order
	Stored  [][]shard.Entry         // batches that are stored but not in RocksDB, in order
	Newest  map[string]*shard.Entry // each user's last entry in Stored, by id
}

// Stream is the leader's side of the connection to its backup. AskedIn, Sent and PeerStored survive a reconnect.
type Stream struct {
	Number uint64 // number of the connection; 0 while there is none

	// Agreed means that the two logs are known to match, so new writes are sent on this stream.
	//
	// Invariant: it is set only on a leader, and then Sent <= Leading.Next.
	Agreed bool

	AskedAt     int64  // time of the last position request
	AskedIn     uint64 // epoch of the last position request
	Sent        uint64 // last LSN sent
	PeerStored  uint64 // last LSN that the backup has acked
	AppliedSent uint64 // last applied LSN that was sent to the backup
}

// Leading is the state that only a leader uses.
type Leading struct {
	// Takeover is the value of Log.Submitted when this replica became leader. The replica serves only once its log is
	// stored up to that LSN (rule R10).
	Takeover uint64

	// Next is the LSN of the last write that was sequenced. Despite the name, the next write gets Next+1.
	//
	// Invariant: on a leader it is at least Log.Submitted, and it does not decrease while the replica leads (I5).
	Next uint64

	// Pending holds the writes that are sequenced but not applied.
	//
	// Invariant: it is empty on a backup. On a leader it has exactly the LSNs after both Takeover and Log.Applied, up to
	// Next, in order (I2, I5), and no more than MaxPending (I6).
	Pending []Pending

	Newest      []shard.Entry // the latest entries, consecutive: all of Pending, and possibly some before
	Draining    bool          // the leadership is being handed over, so new requests are rejected
	BackupError string        // why the backup cannot store; "" if it can
	Feeding     bool          // repair data is in flight, so other shards' repairs must wait
	StoredFor   int64         // how long an ack may take before the backup is late
	NearEnd     uint64        // max writes that the backup may be missing when the readmission barrier is set
	MaxInFlight int           // unacked bytes of names and emails at which the leader stops sending
	LateFrom    int64         // when the wait for an ack began, not counting pauses of this process; 0 if none is due
	LookedAt    int64         // time of the previous event; ticks keep it recent while an ack is due
	Alarm       bool          // a timer is running
	SyncedAt    int64         // when the backup last came in sync

	// If the backup is dropped repeatedly, the leader delays its readmission, for longer each time, so that a flapping
	// backup does not keep stalling the shard (rule R17).

	BackoffLeast int64 // the first delay
	Backoff      int64 // the current delay
	BackoffUntil int64 // when it ends
	Drops        int   // how often the backup was dropped; reset once it has stayed in sync for CalmFor
}

// Repair is the leader's progress in repairing a backup that is out of sync. When the backup has nearly caught up, the
// leader fixes an LSN at which the repair ends, the readmission barrier. Entries up to the barrier are sent as repair
// data, and later ones as ordinary appends. The backup is readmitted once it has stored everything up to the barrier.
type Repair struct {
	Compared bool   // the logs were compared, so it is known where the repair starts
	Busy     bool   // the node is sending repair data
	Owed     bool   // a snapshot is not acked yet, so the backup may still have its old data
	Fed      uint64 // last LSN sent as repair data
	Piece    uint64 // number of writes in the last chunk from the WAL; 0 before the first

	// AckRequired means that the barrier is set, and the leader acts as if the backup were in sync (rule R7).
	//
	// Invariant: it is set only on a leader whose backup is out of sync, and only a new view clears it.
	AckRequired bool

	Barrier  uint64 // last LSN that was sequenced before AckRequired was set
	LastDue  bool   // the entries up to the barrier must be sent now
	AskedAt  int64  // time of the last CaughtUp notice
	Snapshot bool   // a snapshot is being sent
	First    uint64 // LSN at which the repair started
	Since    int64  // when it started
	Blocked  bool   // the backup needs a snapshot, which would overwrite a disputed replica (rule R28)
	CatchUp  CatchUp
}

// Question identifies a position request, with which a leader opens a stream. All streams of an epoch come from one
// process, which numbers them in order.
type Question struct{ Epoch, Stream uint64 }

// Backing is the state that only a backup uses.
type Backing struct {
	LeaderApplied uint64       // the leader's applied LSN, as last reported
	Compared      bool         // the leader has found that the logs match since this process started (rule R24)
	Newest        Question     // the latest position request
	Upstream      shard.Caller // the current stream from the leader; nil if there is none
	UpstreamEpoch uint64       // epoch in which it was opened; messages of older epochs are ignored
	Asked         shard.Caller // a stream whose position request awaits a response; nil if there is none
	Later         shard.Caller // a stream whose position request is deferred until LaterEpoch; nil if there is none
	LaterEpoch    uint64

	// Filling means that a snapshot is being received.
	//
	// Invariant: meanwhile the log is empty, so that a partial snapshot has no position (rule R15).
	Filling bool

	Filled         []shard.Entry // the part of the snapshot's request-id window that has arrived
	Received, Sent shard.Digest  // digests of the snapshot's users as received here, and as the leader read them
}

// Limits on sizes.
const (
	MaxPending  = 256      // max writes of a shard that are sequenced but not applied
	MaxInFlight = 12 << 10 // default of Leading.MaxInFlight, in bytes
	NearEnd     = 64       // default of Leading.NearEnd, in writes

	maxPendingText = 512 << 10 // bytes of pending names and emails at which large users are rejected
	spareEntries   = 32        // extra capacity when Leading.Newest is reallocated
)

// Intervals and timeouts, in ns.
const (
	TellEvery      = 10 * 1000 * 1000   // time between ticks, and so between reports of the applied LSN
	AskEvery       = 40 * 1000 * 1000   // time between position requests
	CaughtUpEvery  = 20 * 1000 * 1000   // time between CaughtUp notices
	StoredFor      = 80 * 1000 * 1000   // default of Leading.StoredFor
	WaitFor        = 1000 * 1000 * 1000 // max time that a response is held back; its caller has given up by then
	ReadAgainAfter = 1000 * 1000 * 1000 // time between retries of a failed file read
)

// The backoff of a backup that is dropped repeatedly.
const (
	BackoffFor   = 400 * 1000 * 1000  // default of Leading.BackoffLeast, in ns
	BackoffTimes = 8                  // the max backoff as a multiple of the first
	CalmFor      = 5000 * 1000 * 1000 // ns in sync after which the backoff is reset

	freeDrops = 2 // drops before the backoff begins
)

// Config is what a replica starts with.
type Config struct {
	Shard     int
	Self      int              // number of this node
	Peer      string           // name of the node that holds the other replica
	LSN       uint64           // LSN of the last entry in the log
	History   []shard.Position // history of the log
	Window    []shard.Entry    // entries of the request-id window, oldest first
	CacheSize int              // rows in the row cache
	Name      string           // name of this node
	Scrub     Scrub            // Dispute and Compared, as the previous process left them
}

// New returns the state of a replica at start-up. It knows no view yet. Its request ids begin to age at its first step.
func New(c Config, _ int64) State {
	return State{
		Shard: c.Shard,
		Self:  c.Self,
		Name:  c.Name,
		Peer:  c.Peer,
		Scrub: c.Scrub,
		Cache: Cache{Size: c.CacheSize},
		Log: Log{
			Applied:   c.LSN,
			Submitted: c.LSN,
			History:   c.History,
			Window:    remember(Window{}, c.Window, 2),
			Overlay:   Overlay{Written: c.LSN},
		},
		Leading: Leading{
			Next:         c.LSN,
			BackoffLeast: BackoffFor,
			StoredFor:    StoredFor,
			NearEnd:      NearEnd,
			MaxInFlight:  MaxInFlight,
		},
	}
}
