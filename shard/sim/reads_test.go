package sim

import (
	"slices"

	"tandem/shard"
	"tandem/shard/diskhealth"
	"tandem/shard/lease"
	"tandem/shard/replica"
)

// simReads is the state of file reads on a node's disk.
type simReads struct {
	hungUntil int64     // no read completes before this time
	failUntil int64     // reads fail until this time
	slow      int64     // maximum duration of a read, in ns; 0 for the default
	began     []int64   // start times of the reads in flight, oldest first
	waiting   []simRead // queued reads
	pool      diskhealth.ReadPool
	health    diskhealth.Tracker
}

// simRead is a request whose user must be read from a file, with the deadline for starting the read.
type simRead struct {
	event *replica.Event
	until int64
}

// oldest returns the start time of the oldest read in flight, or 0 if there is none.
func (r *simReads) oldest() int64 {
	if len(r.began) == 0 {
		return 0
	}
	return r.began[0]
}

// forNewProcess returns the read state for a new process. Injected faults carry over.
func (r *simReads) forNewProcess(now int64) simReads {
	return simReads{hungUntil: r.hungUntil, failUntil: r.failUntil, slow: r.slow,
		health: diskhealth.Tracker{SlowAfter: 70 * ms, LookedAt: now}}
}

// checkReads checks read latency and reports changes to the lease sessions.
func (w *simWorld) checkReads(n *simNode) {
	w.nextRead(n)
	d := &n.disk.reads
	lastState := d.health.State
	if d.health = diskhealth.Judge(d.health, d.oldest(), w.now); d.health.State == lastState {
		return
	}
	w.tracef("node %d: file read state is now %d (0 healthy, 1 distrusted, 2 slow)", n.number, d.health.State)
	for peer := range n.sessions {
		w.stepSession(n, peer, &lease.Event{Kind: lease.ReadsChanged, Disk: d.health.State})
	}
}

// misses decides whether a lookup misses all caches and needs a file read. It never does for a user whose latest write
// has not reached RocksDB yet, because that write is still in memory.
func (w *simWorld) misses(n *simNode, s int, id string) bool {
	_, _, known := replica.Unwritten(n.replicas[s], id)
	return w.plan.miss > 0 && w.files.IntN(100) < w.plan.miss && !known
}

// maxConcurrentReads is the maximum number of concurrent reads on a simulated disk.
const maxConcurrentReads = 2

// readUser queues a file read of a user, as a real node does. The read returns what the file contained when it began.
// It is rejected if it is unlikely to start in time.
func (w *simWorld) readUser(n *simNode, fx *replica.Effect) {
	e, d := *fx.Asked, &n.disk.reads
	e.Began, e.Seen, e.Unread = e.Now, fx.LSN, false
	within := int64(diskhealth.ReadWithin)
	switch e.Kind {
	case replica.WriteAsked:
		within = e.Deadline - e.Ahead - e.Now
	case replica.ReadDue:
		within = 1 << 60
	}
	one := simRead{&e, w.now + within}
	d.pool.Places, d.pool.Busy = maxConcurrentReads, len(d.began)
	d.pool.Waiting, d.pool.Oldest = len(d.waiting), d.oldest()
	if !diskhealth.AdmitRead(d.pool, one.until, w.now) {
		one.until = 0
	}
	w.counters["read: from a file"]++
	d.waiting = append(d.waiting, one)
	w.nextRead(n)
}

// nextRead rejects the queued reads that have expired, and starts others while there is capacity.
func (w *simWorld) nextRead(n *simNode) {
	d := &n.disk.reads
	d.waiting = slices.DeleteFunc(d.waiting, func(one simRead) bool {
		if one.until >= w.now {
			return false
		}
		w.counters["read: rejected because it would start too late"]++
		w.respond(n, one.event.Caller, shard.Reply{Refusal: shard.Busy})
		return true
	})
	for len(d.began) < maxConcurrentReads && len(d.waiting) > 0 {
		next := d.waiting[0].event
		d.waiting = d.waiting[1:]
		w.readFile(n, next)
	}
}

// readFile reads the user that an event refers to, and then returns the event to its replica.
func (w *simWorld) readFile(n *simNode, e *replica.Event) {
	d, began := &n.disk.reads, w.now
	if n.disk.shards[e.Shard].corrupt {
		w.detectCorruption(n, e.Shard)
	}
	e.Current, e.Exists = n.tables[e.Shard].records[e.Change.ID]
	d.began = append(d.began, began)
	takes := 1 + w.files.Int64N(max(d.slow, ms))
	var end func()
	end = func() {
		if w.now < d.hungUntil {
			w.on(n, min(d.hungUntil-w.now, 5*ms), end)
			return
		}
		at := slices.Index(d.began, began)
		d.began = slices.Delete(d.began, at, at+1)
		d.pool = diskhealth.NoteRead(d.pool, w.now-began)
		switch {
		case w.now < d.failUntil:
			w.counters["read: failed"]++
			e.Kind, e.Reason = replica.ReadFailed, "input/output error"
		case e.Kind == replica.ReadDue:
			e.Kind = replica.ReadsWell
		}
		w.step(n, e)
		w.nextRead(n)
	}
	w.on(n, takes, end)
}

// injectReadFault temporarily makes one node's reads hang or fail, or slows down the reads of all nodes.
func (w *simWorld) injectReadFault(f fault, n *simNode, lasts int64) {
	switch f {
	case hungReads:
		n.disk.reads.hungUntil = w.now + lasts
	case failedReads:
		n.disk.reads.failUntil = w.now + lasts
	default:
		for _, m := range w.nodes {
			m.disk.reads.slow = 10 * ms
			w.after(lasts, func() { m.disk.reads.slow = 0 })
		}
	}
}
