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

// RunFetches reads the users that are not in memory from disk, so that the replica loops never block on a file (rule
// R26). It runs up to maxConcurrentReads reads and queues the rest. A request that is unlikely to start by its deadline
// is rejected immediately as busy. If a read takes too long, RunFetches notifies the lease loop, so that a neighbour
// with a working disk can take over.
func RunFetches(node *bus.Node, loops *bus.Replicas, fetches <-chan []bus.Fetch, readHealth chan diskhealth.State) {
	var queue []bus.Fetch
	startedAt := make([]int64, maxConcurrentReads) // start time of the read in each slot; 0 if the slot is free
	done := make(chan readDone, maxConcurrentReads)
	pool := diskhealth.ReadPool{Places: maxConcurrentReads}
	health := diskhealth.Tracker{SlowAfter: int64(node.Config.SlowDisk)}
	var look <-chan time.Time // nil while the disk is idle and healthy

	var overlap shard.Overlap
	period, procs := time.Tick(shard.OverlapEvery), runtime.GOMAXPROCS(0)

	for {
		select {
		case batch := <-fetches:
			now := host.Clock()
			for _, fetch := range batch {
				if diskhealth.AdmitRead(pool, fetch.Deadline, now) {
					queue = append(queue, fetch)
					pool.Waiting++
				} else {
					rejectFetch(fetch.Event)
				}
			}

		case read := <-done:
			startedAt[read.slot] = 0
			pool = diskhealth.NoteRead(pool, read.took)
			overlap = shard.NoteWait(overlap, read.took)

		case <-period:
			overlap = fitScheduler(overlap, procs)

		case <-look:
			look = nil

			previous := health.State
			health = diskhealth.Judge(health, pool.Oldest, host.Clock())
			if health.State != previous {
				publishReadHealth(node, readHealth, health.State)
			}

			now := host.Clock()
			queue = slices.DeleteFunc(queue, func(fetch bus.Fetch) bool {
				expired := now > fetch.Deadline
				if expired {
					rejectFetch(fetch.Event)
				}
				return expired
			})
		}

		for len(queue) > 0 {
			slot := slices.Index(startedAt, 0)
			if slot < 0 {
				break
			}

			if now := host.Clock(); now > queue[0].Deadline {
				rejectFetch(queue[0].Event)
			} else {
				startedAt[slot] = now
				go fetchUser(node, loops, queue[0], slot, done)
			}
			queue[0] = bus.Fetch{}
			queue = queue[1:]
		}

		pool.Waiting = len(queue)
		pool.Busy, pool.Oldest = readsInFlight(startedAt)
		if look == nil && (pool.Busy > 0 || health.State != diskhealth.Healthy) {
			look = time.After(diskhealth.LookEvery)
		}
	}
}

// fitScheduler raises GOMAXPROCS above its usual value while reads wait for the disk. Each call into RocksDB keeps its
// slot for several ms (see store.Writer), so the waits could not overlap otherwise, and would delay all other work. At
// other times the extra slots would cost a fifth of the throughput.
func fitScheduler(o shard.Overlap, procs int) shard.Overlap {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // fails only for invalid arguments

	o, waiting := shard.JudgeOverlap(o, uint64(usage.Inblock)*512, host.Clock())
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

	_, bucket := shard.ShardOf(node.Layout, e.Change.ID)
	key := shard.AppendKey(make([]byte, 0, 160), bucket, e.Change.ID)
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
