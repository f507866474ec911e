package sim

import (
	"slices"

	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/replica"
)

// simReads is what a node's disk does with reads of files.
type simReads struct {
	hungUntil int64     // none ends before
	failUntil int64     // all fail before
	slow      int64     // ns that one takes at most; 0 for what is usual
	began     []int64   // of those under way, the oldest first
	waiting   []simRead // the others, which take their turn
	pool      shard.ReadPool
	health    shard.DiskHealth
}

// simRead is a request whose user is to be read from a file, and when that must have begun.
type simRead struct {
	event *replica.Event
	until int64
}

// oldest is when the first of the reads under way began, 0 if there is none.
func (r *simReads) oldest() int64 {
	if len(r.began) == 0 {
		return 0
	}
	return r.began[0]
}

// anew is how reads are at the start of a process.
func (r *simReads) anew(now int64) simReads {
	return simReads{hungUntil: r.hungUntil, failUntil: r.failUntil, slow: r.slow,
		health: shard.DiskHealth{SlowAfter: 70 * ms, LookedAt: now}}
}

// judgeReads looks how long reads take, and tells the lease sessions.
func (w *simWorld) judgeReads(n *simNode) {
	w.nextRead(n)
	d := &n.disk.reads
	told := d.health.State
	if d.health = shard.JudgeDisk(d.health, d.oldest(), w.now); d.health.State == told {
		return
	}
	w.note("node %d: reads of files are %d (0 healthy, 1 distrusted, 2 slow)", n.number, d.health.State)
	for peer := range n.sessions {
		w.stepSession(n, peer, &lease.Event{Kind: lease.ReadsChanged, Disk: d.health.State})
	}
}

// misses tells whether a user that is looked for is in no cache, nor among what RocksDB lacks.
func (w *simWorld) misses(n *simNode, s int, id string) bool {
	_, _, known := replica.Unwritten(n.replicas[s], id)
	return w.plan.miss > 0 && w.files.IntN(100) < w.plan.miss && !known
}

// readsAtOnce is how many reads a simulated disk has under way.
const readsAtOnce = 2

// readUser has a user read from a file, as the shell does: what the file has when the read begins is given back when it
// ends. Who cannot expect its turn in time is refused.
func (w *simWorld) readUser(n *simNode, fx *replica.Effect) {
	e, d := *fx.Asked, &n.disk.reads
	e.Began, e.Seen, e.Unread = e.Now, fx.LSN, false
	within := int64(shard.ReadWithin)
	switch e.Kind {
	case replica.WriteAsked:
		within = e.Deadline - e.Now
	case replica.ReadDue:
		within = 1 << 60
	}
	one := simRead{&e, w.now + within}
	d.pool.Places, d.pool.Busy, d.pool.Waiting, d.pool.Oldest = readsAtOnce, len(d.began), len(d.waiting), d.oldest()
	if !shard.AdmitRead(d.pool, one.until, w.now) {
		one.until = 0
	}
	w.seen["read: from a file"]++
	d.waiting = append(d.waiting, one)
	w.nextRead(n)
}

// nextRead refuses the reads whose time is over, and begins others as far as there is room.
func (w *simWorld) nextRead(n *simNode) {
	d := &n.disk.reads
	d.waiting = slices.DeleteFunc(d.waiting, func(one simRead) bool {
		if one.until >= w.now {
			return false
		}
		w.seen["read: refused, as its turn would come too late"]++
		w.answer(n, one.event.Caller, shard.Reply{Refusal: shard.Busy})
		return true
	})
	for len(d.began) < readsAtOnce && len(d.waiting) > 0 {
		next := d.waiting[0].event
		d.waiting = d.waiting[1:]
		w.readFile(n, next)
	}
}

// readFile reads the user of an event, which then goes back to its replica.
func (w *simWorld) readFile(n *simNode, e *replica.Event) {
	d, began := &n.disk.reads, w.now
	if n.disk.shards[e.Shard].rotten {
		w.feelRot(n, e.Shard)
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
		d.pool = shard.NoteRead(d.pool, w.now-began)
		switch {
		case w.now < d.failUntil:
			w.seen["read: failed"]++
			e.Kind, e.Reason = replica.ReadFailed, "input/output error"
		case e.Kind == replica.ReadDue:
			e.Kind = replica.ReadsWell
		}
		w.step(n, e)
		w.nextRead(n)
	}
	w.on(n, takes, end)
}

// spoilReads lets the reads of a node hang or fail for a while, or those of all nodes be slow.
func (w *simWorld) spoilReads(f fault, n *simNode, lasts int64) {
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
