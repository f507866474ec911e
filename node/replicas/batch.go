package replicas

import (
	"runtime"
	"slices"

	"tandem/node/bus"
	"tandem/shard/replica"
)

// awaitBatch waits for a message to the loop, and fills the empty batch with its events, if it has any. For an
// inspection, it returns the channel for the reply.
func awaitBatch(l *loop) (inspector chan<- []bus.ReplicaInfo) {
	inbox := l.Loop

	select {
	case events := <-inbox.Leases:
		l.batch = append(l.batch, events...)

	case events := <-inbox.In:
		runtime.Gosched() // lets other goroutines queue events, so that one batch handles them all
		l.batch = append(l.batch, events...)
		l.batch = takeEvents(l.batch, inbox.Leases, inbox.In, inbox.Requests)

	case requests := <-inbox.Requests:
		runtime.Gosched()
		l.batch = takeEvents(l.batch, inbox.Leases, inbox.In) // these go before any request
		l.batch = append(l.batch, requests...)
		l.batch = takeEvents(l.batch, inbox.Requests)

	case positions := <-inbox.Stored:
		addStoredEvents(l, positions)

	case reason := <-inbox.DiskError: // "" means that the disk accepts writes again
		for i := range l.Replicas {
			s := l.Replicas[i].state.Shard
			l.batch = append(l.batch, &replica.Event{Kind: replica.DiskRefuses, Shard: s, Reason: reason})
		}

	case <-l.ticks:
		addTicks(l)

	case <-l.nextTurn:
		l.turn, l.nextTurn = replica.Turn{}, nil

	case request := <-inbox.Scans:
		l.batch = openScan(l.wiring, l.byShard[request.Shard], request, &l.scanBuffer, l.batch)

	case task := <-inbox.IndexTasks:
		r := l.byShard[task.Shard]
		if handle, ok := taskHandlers[task.Action]; ok && replica.CanIndex(&r.state) {
			l.box.parts = handle(l.box.parts, l.node.Layout, r, &task.Task)
		}

	case inspector = <-inbox.Inspect:
	}

	return inspector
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

// addTicks adds a tick to the batch for each replica that wants one.
func addTicks(l *loop) {
	for i := range l.Replicas {
		if r := &l.Replicas[i]; r.wantsTick {
			r.wantsTick = false
			l.batch = append(l.batch, &replica.Event{Kind: replica.Ticked, Shard: r.state.Shard})
		}
	}
	l.ticks = nil
}

// addStoredEvents adds an event to the batch for each of the disk's reports. The events are valid until the next call.
func addStoredEvents(l *loop, positions []bus.StoredPosition) {
	l.storedBuffer = slices.Grow(l.storedBuffer[:0], len(positions))[:len(positions)]

	for i, position := range positions {
		e := &l.storedBuffer[i]
		l.batch = append(l.batch, e)

		if w := position.Suffix; w.Number > 0 { // a witness's write
			*e = replica.Event{Kind: replica.SuffixStored, Shard: position.Shard, Serial: w.Number, LSN: w.End,
				Epoch: w.Marker}
			continue
		}

		*e = replica.Event{Shard: position.Shard}
		if !position.AlreadyReported {
			e.LSN = position.LSN
		}
		if position.InRocksDB {
			e.Written = position.LSN
		}

		switch {
		case position.Unstaged:
			e.Kind = replica.DiskUnstaged
		case position.Wiped:
			e.Kind = replica.DiskWiped
		case position.AlreadyReported:
			e.Kind = replica.TablesWritten
		default:
			e.Kind = replica.DiskStored
		}
	}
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
