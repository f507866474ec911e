package replicas

import (
	"runtime"
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/node/watch"
	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/replica"
	"tandem/wire"
	"tandem/wire/proc"
)

// Replica is one replica of a loop.
type Replica struct {
	state  replica.State
	db     store.DB // with the column family that holds the shard now
	counts store.Buckets
	last   store.Buckets // LSN of the last write in each bucket that was handed to the disk
	users  uint64        // the sum of the counts
	served bus.RequestCounts
	turns  bus.ViewCounts
	stages *stages // of the writes that are pending
	rings  bool    // an alarm is set
	// another event of the turn follows the one that is looked at
	follows bool
	scans   []bus.ScanRequest // that wait for RocksDB to have what is stored
	peer    int               // the node that holds the other replica
	codec   wire.Codec        // of the version that was agreed on for the stream to it; buffered
	values  *store.Encoder
	epoch   uint64 // of the last entry that was handed to the disk
	key     []byte // overwritten for each look-up
}

// New returns a replica as it was loaded. peer is the node with the other replica, and epoch that of the last
// stored entry.
func New(state replica.State, db store.DB, peer int, counts store.Buckets, epoch uint64) Replica {
	return Replica{state: state, db: db, peer: peer, codec: wire.NewCodec().WithBuffers(), counts: counts,
		users: store.Total(counts), epoch: epoch, stages: &stages{}, values: &store.Encoder{}}
}

// outbox is what a loop sends once it has done a batch of events: everything for one receiver at once.
type outbox struct {
	parts    []store.Part
	fetches  []bus.Fetch
	outbound [][]bus.Outbound // by node
	piles    []pile
	wants    [][]lease.Event // by node
	scratch  *wire.Message   // overwritten for each frame
}

// pile is what goes to a connection.
type pile struct {
	conn    *bus.Conn
	answers bus.Responses
}

// Share is what a loop of replicas begins with.
type Share struct {
	Loop     *bus.ReplicaLoop
	Replicas []Replica
}

// Run is the loop of some replicas. It owns their states: it takes the events that wait, reads from RocksDB
// what each needs, asks the core, and carries the effects out, one hand-over for all that goes to the same receiver.
// Nobody else reads by the column families of its shards: who wants to read more than a user is given a scan that the
// loop opens.
func Run(node *bus.Node, handles *bus.Replicas, storage *bus.Storage, peers *bus.Peers, share Share) {
	handle, replicas := share.Loop, share.Replicas
	at, alarm, ringing := make([]int, len(handles.ByShard)), time.NewTimer(time.Hour), false
	for i := range replicas { // at: by shard, where its replica stands
		at[replicas[i].state.Shard] = i
	}
	box := outbox{outbound: make([][]bus.Outbound, len(peers.Links)), wants: make([][]lease.Event, len(peers.Links)),
		scratch: &wire.Message{}}
	effects, events, own := []replica.Effect(nil), []*replica.Event(nil), []replica.Event(nil) // own: made here
	for {
		select {
		case batch := <-handle.Leases:
			events = append(events[:0], batch...)
		case batch := <-handle.In:
			runtime.Gosched() // what else is about to come in shares the hand-overs
			events = takeEvents(append(events[:0], batch...), handle.Leases, handle.In, handle.Requests)
		case batch := <-handle.Requests:
			runtime.Gosched()
			events = append(takeEvents(events[:0], handle.Leases, handle.In), batch...)
			events = takeEvents(events, handle.Requests)
		case positions := <-handle.Stored:
			replicas, own, events = storedEvents(replicas, at, own, events[:0], positions)
		case reason := <-handle.DiskError:
			events = refusingEvents(events[:0], replicas, reason)
		case <-alarm.C:
			events, ringing = ringEvents(events[:0], replicas), false
		case ask := <-handle.Inspect:
			ask <- inspect(replicas)
			continue
		case ask := <-handle.Scans:
			events = giveScan(storage, &replicas[at[ask.Shard]], ask, events[:0])
		}
		now, wall := proc.Clock(), time.Now().UnixMilli()
		for ; len(events) > 0; events = readyScans(storage, replicas, events) {
			joinWrites(replicas, at, events)
			for _, event := range events {
				r := &replicas[at[event.Shard]]
				r.served, r.codec, r.turns = note(node, r, event, now)
				now = lookUp(node, r, event, now)
				noteLoss(node, storage, r, event)
				event.Now, event.Wall, event.Users = now, wall, r.users
				r.state, effects = replica.Step(r.state, event, effects[:0])
				for i := range effects {
					fx := &effects[i]
					if serialize, stores := serializers[fx.Kind]; stores {
						watch.PublishWrites(&node.Events, r.state.Shard, fx)
						box.parts = serialize(box.parts, node.Layout, r, fx, event.Now)
					} else if more, done := prompt(node, handles, peers, box, r, fx); done {
						box = more
					} else {
						box = fill(box, r, fx, event)
					}
				}
				ringing = setAlarm(alarm, ringing, r.rings)
			}
		}
		clear(effects)
		box = empty(storage, peers, box)
	}
}

// joinWrites says of each write of a turn whether another event of its replica follows, so that writes of a shard that
// come together go on together.
func joinWrites(replicas []Replica, at []int, events []*replica.Event) {
	for i := len(events) - 1; i >= 0; i-- {
		e, r := events[i], &replicas[at[events[i].Shard]]
		e.More, r.follows = e.Kind == replica.WriteAsked && r.follows, true
	}
	for _, e := range events {
		replicas[at[e.Shard]].follows = false
	}
}

// setAlarm sets the alarm of a loop if one of its replicas wants it to ring, and it does not already.
func setAlarm(alarm *time.Timer, ringing, wanted bool) bool {
	if wanted && !ringing {
		alarm.Reset(replica.TellEvery)
	}
	return ringing || wanted
}

// noteLoss has it noted in the folder when a replica's data turns out to be damaged.
func noteLoss(node *bus.Node, storage *bus.Storage, r *Replica, e *replica.Event) {
	if e.Kind == replica.DataDamaged && r.state.Damage.Reason == "" {
		storage.Corruption <- bus.CorruptionReport{Shard: e.Shard, Mark: shard.Mark{Store: node.Member,
			Copy:   store.FamilyID(r.db, e.Shard),
			Reason: e.Reason}}
	}
}

// takeEvents takes further batches of events that wait, those of the first lane first.
func takeEvents(events []*replica.Event, lanes ...chan []*replica.Event) []*replica.Event {
	for len(events) < bus.MaxEventBatch && len(lanes) > 0 {
		select {
		case batch := <-lanes[0]:
			events = append(events, batch...)
		default:
			lanes = lanes[1:]
		}
	}
	return events
}

// storedEvents makes events of how far logs are stored, and written to RocksDB, in own, which is overwritten. A replica
// whose copy was dropped with its files gets the column family that holds the new one.
func storedEvents(replicas []Replica, at []int, own []replica.Event, events []*replica.Event,
	positions []bus.StoredPosition) ([]Replica, []replica.Event, []*replica.Event) {
	own = slices.Grow(own[:0], len(positions))[:len(positions)]
	for i, m := range positions {
		own[i] = replica.Event{Kind: replica.DiskStored, Shard: m.Shard, LSN: m.LSN}
		if m.InRocksDB {
			own[i].Written = m.LSN
		}
		if m.AlreadyReported {
			own[i].Kind, own[i].LSN = replica.TablesWritten, 0
		}
		if m.Wiped {
			own[i].Kind = replica.DiskWiped
		}
		if m.DB != nil {
			r := &replicas[at[m.Shard]]
			r.db = store.TakeFamily(r.db, *m.DB, m.Shard)
		}
		events = append(events, &own[i])
	}
	return replicas, own, events
}

func refusingEvents(events []*replica.Event, replicas []Replica, reason string) []*replica.Event {
	for i := range replicas {
		events = append(events, &replica.Event{Kind: replica.DiskRefuses, Shard: replicas[i].state.Shard, Reason: reason})
	}
	return events
}

func ringEvents(events []*replica.Event, replicas []Replica) []*replica.Event {
	for i := range replicas {
		if replicas[i].rings {
			replicas[i].rings = false
			events = append(events, &replica.Event{Kind: replica.Ticked, Shard: replicas[i].state.Shard})
		}
	}
	return events
}

// inspect copies what may leave the loop: no slice or map of a state.
func inspect(replicas []Replica) []bus.ReplicaInfo {
	list := make([]bus.ReplicaInfo, len(replicas))
	for i := range replicas {
		list[i] = bus.ReplicaInfo{State: replicas[i].state, Users: replicas[i].users, Requests: replicas[i].served, ViewCounts: replicas[i].turns, Now: proc.Clock(),
			DB: replicas[i].db, Version: replicas[i].codec.Version()}
		s := &list[i].State
		s.Leading.Pending, s.Waiting, s.Log.Window = nil, nil, replica.Window{}
		s.Leading.Newest, s.Backing.Filled, s.Cache.Rows = nil, nil, nil
		s.Log.Overlay = replica.Overlay{Written: s.Log.Overlay.Written}
	}
	return list
}

// note counts an event among what was served, and tells as which version frames for the peer are written from then on.
// It counts a lease that ran out before it was renewed, and a change of the shard's view by what changed.
func note(node *bus.Node, r *Replica, e *replica.Event, now int64) (served bus.RequestCounts, codec wire.Codec, counted bus.ViewCounts) {
	served, codec, counted = r.served, r.codec, r.turns
	view, until := r.state.View, r.state.LeaseUntil
	ranOut := view.InSync && until > 0 && now > until
	if view.Leader == node.Self {
		noteStage(node, r, e, now)
	}
	if e.Began > 0 { // it was counted before its user was read from a file
		return served, codec, counted
	}
	switch e.Kind {
	case replica.LeaseCame:
		if ranOut {
			counted.LeasesLost++
		}
	case replica.ViewLearnt:
		if ranOut {
			counted.LeasesLost++
		}
		if r.state.Known && e.View.Epoch > view.Epoch {
			counted.PeerStored = max(counted.PeerStored, r.state.Stream.PeerStored)
			counted.Changes[shard.ChangeOf(node.Layout, r.state.Shard, view, e.View)]++
		}
	case replica.StreamUp:
		codec = codec.As(e.Version)
	case replica.GetAsked:
		served.Get++
	case replica.WriteAsked:
		served.Write++
	case replica.CountAsked:
		served.Count++
	case replica.PageAsked:
		served.List++
	case replica.EntriesCame:
		served.Append++
	}
	return served, codec, counted
}

// lookUp finds the user that a get or a write is about, where this node leads, in memory only, and returns the time
// after it (rule R1); else before. What has been read from a file for it already stays. Nothing is read of a damaged
// copy, which serves nothing.
func lookUp(node *bus.Node, r *Replica, e *replica.Event, before int64) (now int64) {
	asks := e.Kind == replica.WriteAsked || e.Kind == replica.GetAsked
	if !asks || e.Began > 0 || r.state.View.Leader != node.Self || r.state.Damage.Reason != "" {
		return before
	}
	id := e.Change.ID
	if row := replica.Cached(&r.state, id); row != nil {
		e.Current, e.Exists = *row, true // only this loop changes that: so it was when the clock was sampled
		return before
	}
	if current, exists, known := replica.Unwritten(&r.state, id); known {
		e.Current, e.Exists = current, exists // likewise
		return before
	}
	_, bucket := shard.ShardOf(node.Layout, id)
	r.key = shard.AppendKey(r.key[:0], bucket, id)
	value, known := store.CachedUser(r.db, r.state.Shard, r.key)
	now = proc.Clock()
	if e.Exists, e.Unread = value != nil, !known; e.Exists {
		current, err := store.DecodeValue(value)
		e.Current, e.Unread = current, err != nil // who reads it from the files says why
		e.Current.ID = id
	}
	return now
}

// giveScan opens a scan of a shard, and asks the core whether what it shows may be given out, if that is asked. It
// waits until RocksDB has what is stored.
func giveScan(storage *bus.Storage, r *Replica, ask bus.ScanRequest, events []*replica.Event) []*replica.Event {
	if ask.MinLSN == 0 && !ask.Snapshot {
		ask.MinLSN = replica.ScanFrom(&r.state)
	}
	if replica.LacksForScan(&r.state, ask.MinLSN) {
		r.scans = append(r.scans, ask)
		bus.PrioritizeShard(storage, ask.Shard)
		return events
	}
	open := store.OpenScan
	if r.state.Damage.Reason != "" { // nothing of it is given out, and a file of it may not be one to read (BadFiles)
		open = store.OpenPastWipes
	}
	scanned := bus.ShardScan{Scan: open(r.db, ask.Shard), Counts: r.counts,
		UncertainBuckets: replica.BucketsAhead(&r.state, (*[256]uint64)(&r.last)),
		Leads:            r.state.Known && r.state.View.Leader == r.state.Self, View: r.state.View, Corruption: r.state.Damage.Reason}
	if ask.Snapshot {
		scanned.Window = replica.CopyChunks(&r.state.Log.Window)
	}
	ask.Opened <- scanned
	if ask.Confirmed == nil {
		return events
	}
	return append(events, &replica.Event{Kind: replica.PageAsked, Shard: ask.Shard, Caller: ask.Confirmed})
}

// readyScans gives those their scan whom RocksDB keeps waiting no more. events were dealt with.
func readyScans(storage *bus.Storage, replicas []Replica, events []*replica.Event) []*replica.Event {
	clear(events)
	events = events[:0]
	for i := range replicas {
		r := &replicas[i]
		if len(r.scans) == 0 || replica.LacksForScan(&r.state, r.scans[0].MinLSN) {
			continue
		}
		scans := r.scans
		r.scans = nil
		for _, ask := range scans {
			events = giveScan(storage, r, ask, events)
		}
	}
	return events
}
