package replicas

import (
	"runtime"
	"slices"
	"syscall"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/diskhealth"
	"tandem/shard/replica"
	"tandem/wire"
)

// maxConcurrentReads limits the disk reads in flight, because each occupies an OS thread.
const maxConcurrentReads = 32

// readDone reports the end of a disk read.
type readDone struct {
	slot int
	took int64 // duration of the read, in ns
}

// reads is the state of the disk reads that RunFetches has admitted.
type reads struct {
	queue     []bus.Fetch // those that have not started, oldest first
	startedAt []int64     // by slot: when its read started, or 0 if the slot is free
	done      chan readDone
	pool      diskhealth.ReadPool

	rejected []*replica.Event // the requests that will not be read, until their clients have been told
}

// RunFetches reads the users that are not in memory from disk, so that the replica loops never block on a file (rule
// R26). It runs up to maxConcurrentReads reads and queues the rest. A request that is unlikely to start by its deadline
// is rejected immediately as busy. If a read takes too long, RunFetches notifies the lease loop, so that a neighbour
// with a working disk can take over.
func RunFetches(node *bus.Node, loops *bus.Replicas, fetches <-chan []bus.Fetch, readHealth chan diskhealth.State) {
	r := &reads{
		startedAt: make([]int64, maxConcurrentReads),
		done:      make(chan readDone, maxConcurrentReads),
		pool:      diskhealth.ReadPool{Places: maxConcurrentReads},
	}

	health := diskhealth.Tracker{SlowAfter: int64(node.Config.SlowDisk)}
	var nextCheck <-chan time.Time // nil while the disk is idle and healthy

	var overlap shard.Overlap
	periods := time.Tick(shard.OverlapEvery)
	usualProcs := runtime.GOMAXPROCS(0)

	for {
		select {
		case batch := <-fetches:
			admitReads(r, batch, host.Clock())

		case read := <-r.done:
			r.startedAt[read.slot] = 0
			r.pool = diskhealth.NoteRead(r.pool, read.took)
			overlap = shard.NoteWait(overlap, read.took)

		case <-periods:
			overlap = fitScheduler(overlap, usualProcs)

		case <-nextCheck:
			nextCheck = nil

			previous := health.State
			health = diskhealth.Judge(health, r.pool.Oldest, host.Clock())
			if health.State != previous {
				publishReadHealth(node, readHealth, health.State)
			}
			rejectExpired(r, host.Clock())
		}

		startReads(node, loops, r)
		for _, e := range r.rejected {
			rejectFetch(e)
		}
		r.rejected = nil

		r.pool.Waiting = len(r.queue)
		r.pool.Busy, r.pool.Oldest = readsInFlight(r.startedAt)
		if nextCheck == nil && (r.pool.Busy > 0 || health.State != diskhealth.Healthy) {
			nextCheck = time.After(diskhealth.LookEvery)
		}
	}
}

// admitReads queues the reads that are likely to start by their deadlines, and rejects the others.
func admitReads(r *reads, batch []bus.Fetch, now int64) {
	for _, fetch := range batch {
		if diskhealth.AdmitRead(r.pool, fetch.Deadline, now) {
			r.queue = append(r.queue, fetch)
			r.pool.Waiting++
		} else {
			r.rejected = append(r.rejected, fetch.Event)
		}
	}
}

// rejectExpired rejects the queued reads whose deadlines have passed. On a disk that hangs, no slot becomes free, so
// startReads would never get to them.
func rejectExpired(r *reads, now int64) {
	kept := r.queue[:0]
	for _, fetch := range r.queue {
		if now > fetch.Deadline {
			r.rejected = append(r.rejected, fetch.Event)
		} else {
			kept = append(kept, fetch)
		}
	}

	clear(r.queue[len(kept):])
	r.queue = kept
}

// startReads starts the queued reads, oldest first, while there are free slots.
func startReads(node *bus.Node, loops *bus.Replicas, r *reads) {
	for len(r.queue) > 0 {
		slot := slices.Index(r.startedAt, 0)
		if slot < 0 {
			return
		}

		fetch := r.queue[0]
		r.queue[0] = bus.Fetch{} // so that the queue's array does not keep the request alive
		r.queue = r.queue[1:]

		if now := host.Clock(); now > fetch.Deadline {
			r.rejected = append(r.rejected, fetch.Event)
		} else {
			r.startedAt[slot] = now
			go fetchUser(node, loops, fetch, slot, r.done)
		}
	}
}

// fitScheduler raises GOMAXPROCS above its usual value while reads wait for the disk. A call into RocksDB keeps one of
// the scheduler's processors for several ms (see store.Writer), so the waits could not overlap otherwise, and would
// delay all other work. At other times the extra processors would cost a fifth of the throughput.
func fitScheduler(o shard.Overlap, procs int) shard.Overlap {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // fails only for invalid arguments

	const blockBytes = 512 // the unit of Inblock
	o, waiting := shard.JudgeOverlap(o, uint64(usage.Inblock)*blockBytes, host.Clock())
	if waiting {
		procs += maxConcurrentReads
	}
	if procs != runtime.GOMAXPROCS(0) { // setting it stops the runtime from following changes of the CPU quota
		runtime.GOMAXPROCS(procs)
	}

	return o
}

// rejectFetch tells the client of a request, if it has one, that the node is busy.
func rejectFetch(e *replica.Event) {
	const reason = "too many disk reads are queued"

	switch client := e.Caller.(type) {
	case *bus.Caller:
		bus.Deliver(client.Conn, bus.Responses{Message: bus.ErrorFrame(client.ID, wire.Busy, reason)})
	case chan shard.Reply:
		client <- shard.Reply{Refusal: shard.Busy, Reason: reason}
	}
}

// readsInFlight returns the number of busy slots, and the start time of the oldest read (0 if no slot is busy).
func readsInFlight(startedAt []int64) (count int, oldest int64) {
	for _, started := range startedAt {
		if started <= 0 {
			continue
		}

		if count == 0 || started < oldest {
			oldest = started
		}
		count++
	}

	return count, oldest
}

// publishReadHealth sends the new state of disk reads to the lease loop, replacing any older state that it has not
// read yet.
func publishReadHealth(node *bus.Node, readHealth chan diskhealth.State, state diskhealth.State) {
	switch state {
	case diskhealth.Slow:
		node.Log.Warn("disk reads are slow; handing leadership over to neighbours where possible",
			"more than", node.Config.SlowDisk)
	case diskhealth.Healthy:
		node.Log.Info("disk reads are no longer slow")
	}

	bus.Replace(readHealth, state)
}

// fetchUser reads a request's user from disk, and returns the request to its replica's loop with the user or the error.
func fetchUser(node *bus.Node, loops *bus.Replicas, fetch bus.Fetch, slot int, done chan<- readDone) {
	e := fetch.Event
	started := host.Clock()

	const usualKeyBytes = 160 // a longer key only costs an allocation
	_, bucket := shard.ShardOf(node.Layout, e.Change.ID)
	key := shard.AppendKey(make([]byte, 0, usualKeyBytes), bucket, e.Change.ID)
	value, err := store.GetUser(fetch.DB, e.Shard, key)
	done <- readDone{slot: slot, took: host.Clock() - started}

	e.Unread = false
	e.Exists = err == nil && value != nil
	if e.Exists {
		e.Current, err = store.DecodeValue(value)
		e.Current.ID = e.Change.ID
	}

	isRetry := e.Kind == replica.ReadDue
	if err != nil {
		if !isRetry { // failed retries are not logged: they recur every second, and STATUS shows the error
			node.Log.Error("a user cannot be read", "shard", e.Shard, "id", e.Change.ID, "error", err)
		}
		e.Kind = replica.ReadFailed
		e.Reason = err.Error()
	} else if isRetry {
		e.Kind = replica.ReadsWell
	}

	events := []*replica.Event{e}
	if store.IsCorruption(err) {
		events = []*replica.Event{{Kind: replica.DataDamaged, Shard: e.Shard, Reason: err.Error()}, e}
	}
	loops.ByShard[e.Shard].In <- events
}

// retryRead waits, and then has the replica read the user of a failed request again.
func retryRead(loops *bus.Replicas, failed *replica.Event) {
	time.Sleep(time.Duration(replica.ReadAgainAfter))

	retry := &replica.Event{Kind: replica.ReadDue, Shard: failed.Shard, Change: shard.Change{ID: failed.Change.ID}}
	loops.ByShard[failed.Shard].In <- []*replica.Event{retry}
}
