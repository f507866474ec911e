package replicas

import (
	"runtime"
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/shard/replica"
	"tandem/shard/views"
	"tandem/wire/host"
)

// Share is a replica loop's channels and the replicas that the loop owns.
type Share struct {
	Loop     *bus.ReplicaLoop
	Replicas []Replica
}

// Run owns some of the node's replicas. In each iteration it takes a batch of events, passes each to replica.Step, and
// collects the effects in an outbox, so that each receiver gets one message for the whole batch.
func Run(node *bus.Node, loops *bus.Replicas, storage *bus.Storage, peers *bus.Peers, share Share) {
	loop := share.Loop
	replicas := share.Replicas
	byShard := make([]*Replica, len(loops.ByShard))
	for i := range replicas {
		byShard[replicas[i].state.Shard] = &replicas[i]
		replicas[i].keepsEvents = node.Retention.For > 0
	}

	var (
		events       []*replica.Event
		storedBuffer []replica.Event // reused memory for the events that appendStoredEvents creates
		scanBuffer   replica.Event   // reused by openScan, because a search by email opens a scan of every shard
		effects      []replica.Effect
		timerSet     bool
		cluster      *views.State
		constrained  *replica.Cluster // of cluster
	)
	box := newOutbox()
	timer := time.NewTimer(time.Hour)

	for {
		select {
		case batch := <-loop.Leases:
			events = append(events, batch...)
		case batch := <-loop.In:
			runtime.Gosched() // lets other goroutines queue events, so that one batch handles them all
			events = append(events, batch...)
			events = takeEvents(events, loop.Leases, loop.In, loop.Requests)
		case batch := <-loop.Requests:
			runtime.Gosched()
			events = takeEvents(events, loop.Leases, loop.In)
			events = append(events, batch...)
			events = takeEvents(events, loop.Requests)
		case positions := <-loop.Stored:
			storedBuffer = slices.Grow(storedBuffer[:0], len(positions))[:len(positions)]
			events = appendStoredEvents(events, storedBuffer, positions)
		case reason := <-loop.DiskError:
			events = appendDiskErrorEvents(events, replicas, reason)
		case <-timer.C:
			events = appendTickEvents(events, replicas)
			timerSet = false
		case reply := <-loop.Inspect:
			reply <- inspect(replicas)
			continue
		case request := <-loop.Scans:
			events = openScan(storage, byShard[request.Shard], request, &scanBuffer, events)
		case task := <-loop.IndexTasks:
			r := byShard[task.Shard]
			if handle, ok := taskHandlers[task.Action]; ok && replica.CanIndex(&r.state) {
				box.parts = handle(box.parts, node.Layout, r, &task.Task)
			}
		}

		// Load the state only after taking the events, so that it is as new as any view in them (see replica.Cluster).
		if state := node.State.Load(); state != cluster {
			cluster, constrained = state, constrainedBy(node, state)
		}
		now := host.Clock()
		wall := time.Now().UnixMilli()
		for len(events) > 0 {
			markBatchedWrites(byShard, events)

			for _, event := range events {
				r := byShard[event.Shard]

				if r.state.View.Leader == node.Self {
					recordTimings(node, r, event, now)
				}
				countEvent(node, r, event, now)
				now = lookUp(node, r, event, now)
				event.Features = replica.FeaturesOf(cluster.Version)
				event.Cluster = constrained

				switch {
				case event.Kind == replica.SnapshotBegun:
					event.Snapshot.Occupied = !takeStagingTurn(storage, r, event)
				case event.Kind == replica.StreamUp:
					r.versions[event.Node] = uint8(event.Version)
				case event.Kind == replica.ViewLearnt:
					recordReplication(node, r, event)
				case event.Kind == replica.DataDamaged && r.state.Damage.Reason == "":
					saveCorruptionMark(node, storage, r, event.Reason)
				}

				event.Now, event.Wall = now, wall
				event.Users = r.users
				event.Indexed = cluster.Indexes != 0
				r.enabled = cluster.Indexes
				r.state, effects = replica.Step(r.state, event, effects[:0])

				for i := range effects {
					fx := &effects[i]
					if serialize, ok := serializers[fx.Kind]; ok {
						bus.PublishWrites(&node.Events, r.state.Shard, fx)
						box.parts = serialize(box.parts, node.Layout, r, fx, event.Now)
					} else if !dispatch(node, loops, storage, peers, &box, r, fx) {
						queueFrames(&box, r, fx, event)
					}
				}

				if r.hasStagingTurn && !r.state.Backing.Staged {
					r.hasStagingTurn = false
					storage.StagingTurn <- struct{}{}
				}
				if r.wantsTick && !timerSet {
					timerSet = true
					timer.Reset(replica.TellEvery)
				}
			}

			// The events just handled may have unblocked waiting scans. Opening those scans can produce new events,
			// which the next iteration handles.
			clear(events)
			events = events[:0]
			for i := range replicas {
				for _, request := range takeReadyScans(&replicas[i]) {
					events = openScan(storage, &replicas[i], request, &replica.Event{}, events)
				}
			}
		}

		clear(effects)
		flushOutbox(storage, peers, &box)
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
		select {
		case batch := <-queues[0]:
			events = append(events, batch...)
		default:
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

// appendDiskErrorEvents appends one event per replica, with the reason why the disk rejects writes. An empty reason
// means that the disk accepts writes again.
func appendDiskErrorEvents(events []*replica.Event, replicas []Replica, reason string) []*replica.Event {
	for i := range replicas {
		s := replicas[i].state.Shard
		events = append(events, &replica.Event{Kind: replica.DiskRefuses, Shard: s, Reason: reason})
	}

	return events
}

// appendTickEvents appends a tick for each replica that has asked for one.
func appendTickEvents(events []*replica.Event, replicas []Replica) []*replica.Event {
	for i := range replicas {
		if r := &replicas[i]; r.wantsTick {
			r.wantsTick = false
			events = append(events, &replica.Event{Kind: replica.Ticked, Shard: r.state.Shard})
		}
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
