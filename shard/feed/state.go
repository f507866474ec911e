package feed

import (
	"slices"

	"tandem/shard"
)

// Durations, in ns.
const (
	ms = int64(1e6)

	busyPause = 5 * ms   // after a round that delivered writes and reached every horizon, so that rounds carry batches
	minPause  = 10 * ms  // after the first empty round
	maxPause  = 100 * ms // the limit to which the pause doubles

	roundEvery      = 20 * ms   // how long a copy reads pages before the next round
	checkpointEvery = 500 * ms  // the longest time without a checkpoint, apart from the round in progress
	avoidFor        = 1000 * ms // how long rounds avoid a replica after only the other one could serve

	// gapGrace is how long a gap at one replica is not reported while the other, which may have kept more, cannot serve.
	gapGrace = 2000 * ms

	// giveUpAfter is how long a shard may be unavailable to a feed that must end, or that needs it to begin.
	giveUpAfter = 3000 * ms
)

const (
	// CheckpointLines is the most lines between two checkpoints.
	CheckpointLines = 100

	// MaxPageUsers is the most users that a node returns for one request.
	MaxPageUsers = 1000

	// A page is sized to about pageBytes, so that a slow consumer of large users holds little memory. The first has
	// firstPageUsers, since nothing is known about their size yet.
	pageBytes      = 256 << 10
	firstPageUsers = 16

	// maxScans limits the shards that are Scanning, and with it the size of a token. There are several only if shards
	// become unavailable during their copies.
	maxScans = 4

	// maxDrains is how many rounds in a row may postpone the copy because positions are behind their horizons.
	maxDrains = 8
)

// Options are the settings of one connection.
type Options struct {
	// Origin is where the feed begins. Unless it is FromPosition, the token's progress is ignored and nothing is copied.
	Origin shard.Origin

	Follow    bool // continue after catching up
	CopyOnGap bool // copy a shard again after a gap, instead of ending
	PageUsers int  // the most users in a page, up to MaxPageUsers
	Turn      int  // any number; it selects the cover, so varying it spreads feeds over the nodes
}

// State is the state of one connection. Step reuses its memory, so only the latest State is valid.
type State struct {
	options Options
	token   Token
	tracks  []track // parallel to token.Progress

	queries []Query    // in flight
	page    *PageQuery // in flight

	rounds    int   // how many have begun
	began     int64 // when the last one began
	beganWall int64 // the same on the wall clock, in ms since 1970
	retrying  bool  // the round has turned to the other replicas
	drains    int   // consecutive rounds that ended behind a horizon
	pause     int64 // the last pause between rounds

	pageUsers int // the size of the next page

	unconfirmed  int   // lines since the last checkpoint
	changed      bool  // the next checkpoint differs from the last in more than its positions and time
	caughtUp     bool  // as of the last round
	checkpointAt int64 // when the last checkpoint was delivered
}

// track is what a connection knows about a shard beyond its Progress.
type track struct {
	reply Reply // the outcome of the latest round
	node  int   // the replica to ask for pages
	asked int   // the replica that the round asked first
	gaps  int   // how many replicas reported a gap in that round

	avoid      int // the replica to avoid until avoidUntil
	avoidUntil int64

	target    uint64 // while Settling: the LSN at which the copy is complete
	hasTarget bool

	unavailable  bool  // the latest round skipped the shard
	pageFailures int   // consecutive failed requests for a page
	failingSince int64 // when either of these began
	reason       string
}

// Event is the input of Step. Each Step reports the outcome of the previous Effects: Replies, a Page, or neither after
// a pause and at the start.
type Event struct {
	Now  int64 // ns on a monotonic clock
	Wall int64 // ms since 1970

	// The cluster that the gateway serves, read after the responses arrived.
	Incarnation [16]byte
	Views       []shard.View

	Replies []Reply // one for each of Effects.Queries
	Page    Page
}

// Query requests a shard's writes from a node.
type Query struct {
	Node, Shard int
	Origin      shard.Origin
	After       shard.Position
}

// Reply is the outcome of a Query. If the node did not respond, the state is ChangesUnavailable.
type Reply struct {
	shard.Changes
	Reason   string // why the shard is unavailable
	Outdated bool   // the node's release has no change feed
}

// PageQuery requests the users of a shard that follow an id in list order.
type PageQuery struct {
	Node, Shard int
	After       string
	Limit       int
}

// Page is the outcome of a PageQuery. It has fewer users than requested only at the end of the shard.
type Page struct {
	Users  []shard.Record
	Reason string // why the request failed; "" if it succeeded
}

// Effects is the output of Step. The gateway delivers Lines, and then acts on the one other field that is set.
type Effects struct {
	Lines []Lines

	Queries []Query // the queries for one node share a frame, in this order
	Page    *PageQuery
	Pause   int64 // ns
	End     Ending
	Reason  string // explains End
}

// Lines is a run of lines of one kind. Exactly one of the fields after Shard is set.
type Lines struct {
	Shard      int
	Copies     []shard.Record
	Writes     []shard.Entry
	Reset      bool
	Checkpoint *Checkpoint
}

// Checkpoint is the point after all earlier lines.
type Checkpoint struct {
	Token       Token
	Wall        int64 // when the latest round began, in ms since 1970
	CaughtUp    bool  // no copy is in progress, and every write acknowledged before Wall has been delivered
	Copying     []int // the shards that are not Live
	Unavailable []int
}

// Ending is why a feed ends. The zero value means that it continues.
type Ending uint8

// The endings.
const (
	CaughtUp    Ending = iota + 1 // the feed does not follow, and has delivered everything
	Gap                           // writes are missing, or the token is from another cluster
	Unavailable                   // a shard cannot be read now
	Outdated                      // neither replica of a shard has a change feed
)

// Open returns the state of a new connection that resumes from a token.
func Open(t Token, o Options) State {
	t.Progress = slices.Clone(t.Progress)

	return State{options: o, token: t, tracks: make([]track, len(t.Progress)), changed: true,
		pageUsers: min(firstPageUsers, o.PageUsers)}
}

// indexOf returns the index of a shard in the token's Progress.
func indexOf(f *State, s int) int { return s / f.token.Partition.Of }

// isFailing reports whether a shard's writes or its users cannot be read.
func isFailing(t *track) bool { return t.unavailable || t.pageFailures > 1 }

// otherReplica returns the replica of a view that is not on the given node. That is the leader if neither is.
func otherReplica(v shard.View, node int) int {
	if node == v.Leader {
		return v.Backup
	}
	return v.Leader
}

// checkpoint returns a checkpoint line for the current progress, and records that it has been delivered.
func checkpoint(f *State, now int64, caughtUp bool) Lines {
	c := &Checkpoint{Token: f.token, Wall: f.beganWall, CaughtUp: caughtUp}
	c.Token.Progress = slices.Clone(f.token.Progress)
	for i, p := range f.token.Progress {
		if p.Phase != Live {
			c.Copying = append(c.Copying, p.Shard)
		}
		if isFailing(&f.tracks[i]) {
			c.Unavailable = append(c.Unavailable, p.Shard)
		}
	}

	f.unconfirmed = 0
	f.changed = false
	f.checkpointAt = now

	return Lines{Checkpoint: c}
}
