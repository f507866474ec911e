package replicas

import (
	"runtime"
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/shard/index"
	"tandem/shard/replica"
	"tandem/shard/views"
	"tandem/wire"
	"tandem/wire/host"
)

// Share is a replica loop's channels and the replicas that the loop owns.
type Share struct {
	Loop     *bus.ReplicaLoop
	Replicas []Replica
}

// loop is the state of Run.
type loop struct {
	Share
	byShard     []*Replica
	cluster     *views.State
	constrained *replica.Cluster // of cluster
	indexes     *index.Enabled   // likewise

	events []*replica.Event // the current batch
	box    outbox
	ticks  <-chan time.Time // nil unless a replica wants a tick

	storedBuffer []replica.Event // reused memory for the events that appendStoredEvents creates
	scanBuffer   replica.Event   // reused by openScan, because a search by email opens a scan of every shard
}

// Run owns some of the node's replicas. In each iteration it takes a batch of events, passes each to replica.Step, and
// collects the effects in an outbox, so that each receiver gets one message for the whole batch.
func Run(node *bus.Node, loops *bus.Replicas, storage *bus.Storage, peers *bus.Peers, share Share) {
	l := newLoop(node, share, len(loops.ByShard))
	var effects []replica.Effect

	for {
		if inspector := awaitEvents(node, storage, l); inspector != nil {
			inspector <- inspect(l.Replicas)
			continue
		}

		// Load the state only after taking the events, so that it is as new as any view in them (see replica.Cluster).
		if state := node.State.Load(); state != l.cluster {
			l.cluster, l.constrained = state, constrainedBy(node, state)
			l.indexes = new(views.EnabledIndexes(state))
		}
		now, wall := host.Clock(), time.Now().UnixMilli()

		for len(l.events) > 0 {
			markBatchedWrites(l.byShard, l.events)
			for _, event := range l.events {
				r := l.byShard[event.Shard]
				if r.state.View.Leader == node.Self {
					recordTimings(node, r, event, now)
				}
				countEvent(node, r, event, now)
				now = lookUp(node, r, event, now)
				prepareStep(node, storage, l, r, event)
				event.Now, event.Wall = now, wall

				r.state, effects = replica.Step(r.state, event, effects[:0])

				for i := range effects {
					fx := &effects[i]
					if serialize, ok := serializers[fx.Kind]; ok {
						bus.PublishWrites(&node.Events, r.state.Shard, fx)
						l.box.parts = serialize(l.box.parts, node.Layout, r, fx, event.Now)
					} else if !dispatch(node, loops, storage, peers, &l.box, r, fx) {
						queueFrames(&l.box, r, fx, event)
					}
				}
				if r.wantsTick && l.ticks == nil {
					l.ticks = time.After(time.Duration(replica.TellEvery))
				}
			}
			resumeScans(storage, l)
		}

		clear(effects)
		flushOutbox(storage, peers, &l.box)
	}
}

func newLoop(node *bus.Node, share Share, shards int) *loop {
	l := &loop{Share: share, byShard: make([]*Replica, shards), box: outbox{scratch: &wire.Message{}}}
	for i := range l.Replicas {
		r := &l.Replicas[i]
		r.keepsEvents = node.Retention.For > 0
		l.byShard[r.state.Shard] = r
	}

	return l
}

// awaitEvents waits for a message, and fills the batch. For an inspection, it returns the reply channel instead.
func awaitEvents(node *bus.Node, storage *bus.Storage, l *loop) chan<- []bus.ReplicaInfo {
	select {
	case batch := <-l.Loop.Leases:
		l.events = append(l.events, batch...)
	case batch := <-l.Loop.In:
		runtime.Gosched() // lets other goroutines queue events, so that one batch handles them all
		l.events = takeEvents(append(l.events, batch...), l.Loop.Leases, l.Loop.In, l.Loop.Requests)
	case batch := <-l.Loop.Requests:
		runtime.Gosched()
		l.events = takeEvents(l.events, l.Loop.Leases, l.Loop.In)
		l.events = takeEvents(append(l.events, batch...), l.Loop.Requests)
	case positions := <-l.Loop.Stored:
		l.storedBuffer = slices.Grow(l.storedBuffer[:0], len(positions))[:len(positions)]
		l.events = appendStoredEvents(l.events, l.storedBuffer, positions)
	case reason := <-l.Loop.DiskError: // "" means that the disk accepts writes again
		for i := range l.Replicas {
			s := l.Replicas[i].state.Shard
			l.events = append(l.events, &replica.Event{Kind: replica.DiskRefuses, Shard: s, Reason: reason})
		}
	case <-l.ticks:
		for i := range l.Replicas {
			if r := &l.Replicas[i]; r.wantsTick {
				r.wantsTick = false
				l.events = append(l.events, &replica.Event{Kind: replica.Ticked, Shard: r.state.Shard})
			}
		}
		l.ticks = nil
	case reply := <-l.Loop.Inspect:
		return reply
	case request := <-l.Loop.Scans:
		l.events = openScan(storage, l.byShard[request.Shard], request, &l.scanBuffer, l.events)
	case task := <-l.Loop.IndexTasks:
		r := l.byShard[task.Shard]
		if handle, ok := taskHandlers[task.Action]; ok && replica.CanIndex(&r.state) {
			l.box.parts = handle(l.box.parts, node.Layout, r, &task.Task)
		}
	}

	return nil
}

// prepareStep adds what the loop knows to an event, and acts on the rare events that concern the loop itself.
func prepareStep(node *bus.Node, storage *bus.Storage, l *loop, r *Replica, event *replica.Event) {
	event.Features = replica.FeaturesOf(l.cluster.Version)
	event.Cluster = l.constrained

	switch {
	case event.Kind == replica.SnapshotBegun:
		l.Loop.SnapshotSeen <- struct{}{}
	case event.Kind == replica.StreamUp:
		r.versions[event.Node] = uint8(event.Version)
	case event.Kind == replica.ViewLearnt:
		recordReplication(node, r, event)
	case event.Kind == replica.DataDamaged && r.state.Damage.Reason == "":
		saveCorruptionMark(node, storage, r, event.Reason)
	}

	if event.Snapshot != nil {
		event.Snapshot.Optional = r.state.Standing == replica.Learning && l.cluster.Topology.Operation.Healing
	}
	event.Users = r.users
	event.Indexed = l.cluster.Indexes != 0
	if l.indexes.Set != index.Set(l.cluster.Indexes) {
		event.IndexedFields = &l.indexes.Fields
	}
	r.enabled = l.indexes
}

// resumeScans opens the waiting scans that the batch has unblocked. Their events, if any, replace the batch.
func resumeScans(storage *bus.Storage, l *loop) {
	clear(l.events)
	l.events = l.events[:0]
	for i := range l.Replicas {
		for _, request := range takeReadyScans(&l.Replicas[i]) {
			l.events = openScan(storage, &l.Replicas[i], request, &replica.Event{}, l.events)
		}
	}
}

// constrainedBy returns the Cluster of the events that are handled in a cluster state.
func constrainedBy(node *bus.Node, state *views.State) *replica.Cluster {
	founding, activating := bus.IsFounding(node, state), views.AwaitsVersion(state, node.FirstVersion)
	if state.Constraints.Revision == 0 && state.Private.Revision == 0 && !founding && !activating {
		return nil
	}

	return &replica.Cluster{Constraints: state.Constraints, Private: state.Private.Keys, Views: state.Views,
		Founding: founding, Activating: activating}
}

// takeEvents appends the events waiting in the queues, emptying earlier queues first, until the batch is full. It never
// blocks.
func takeEvents(events []*replica.Event, queues ...chan []*replica.Event) []*replica.Event {
	for len(events) < bus.MaxEventBatch && len(queues) > 0 {
		if batch, ok := bus.Poll(queues[0]); ok {
			events = append(events, batch...)
		} else {
			queues = queues[1:]
		}
	}

	return events
}

// appendStoredEvents appends an event for each position. The events are allocated in buffer, which must be as long as
// positions.
func appendStoredEvents(events []*replica.Event, buffer []replica.Event,
	positions []bus.StoredPosition) []*replica.Event {
	for i, position := range positions {
		e := &buffer[i]
		*e = replica.Event{Kind: replica.DiskStored, Shard: position.Shard, LSN: position.LSN}
		if position.InRocksDB {
			e.Written = position.LSN
		}
		if position.AlreadyReported {
			e.Kind = replica.TablesWritten
			e.LSN = 0
		}
		if position.Wiped {
			e.Kind = replica.DiskWiped
		}
		if position.Unstaged {
			e.Kind = replica.DiskUnstaged
		}
		if w := position.Suffix; w.Number > 0 {
			*e = replica.Event{Kind: replica.SuffixStored, Shard: position.Shard, Serial: w.Number, LSN: w.End,
				Epoch: w.Marker}
		}
		events = append(events, e)
	}

	return events
}

// markBatchedWrites sets More on each write that is followed by another event for the same replica, so that writes that
// arrive together are replicated together.
func markBatchedWrites(byShard []*Replica, events []*replica.Event) {
	for i := len(events) - 1; i >= 0; i-- {
		e := events[i]
		r := byShard[e.Shard]
		e.More = e.Kind == replica.WriteAsked && r.hasNextEvent
		r.hasNextEvent = true
	}

	for _, e := range events {
		byShard[e.Shard].hasNextEvent = false
	}
}
