package replicas

import (
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire"
	"tandem/wire/proc"
)

// readsAtOnce is how many reads of files are under way at the same time; each takes a thread of the system.
const readsAtOnce = 32

// fetched says that a read has ended: its place among those under way, and how long it took.
type fetched struct {
	Place int
	Took  int64 // ns
}

// RunFetches is the loop that has users read from files, a few at once and the others in turn (rule R26). Whoever
// cannot expect to have its turn in time is told at once that the node is busy. When a read takes too long the lease
// sessions are told, so that a neighbour leads whose disk gives back what it has.
func RunFetches(node *bus.Node, handles *bus.Replicas, storage *bus.Storage, peers *bus.Peers) {
	var waiting []bus.Fetch
	began := make([]int64, readsAtOnce) // by place: when its read began; 0 if it is free
	ended, look, looks := make(chan fetched, readsAtOnce), time.NewTimer(time.Hour), false
	pool, health := shard.ReadPool{Places: readsAtOnce}, shard.DiskHealth{SlowAfter: int64(node.Config.SlowDisk)}
	for {
		select {
		case batch := <-storage.Fetches:
			waiting, pool = admitFetches(waiting, batch, pool, proc.Clock())
		case end := <-ended:
			began[end.Place], pool = 0, shard.NoteRead(pool, end.Took)
		case <-look.C:
			looks = false
			told := health.State
			health = shard.JudgeDisk(health, pool.Oldest, proc.Clock())
			tellReads(node, peers, told, health.State)
			waiting = slices.DeleteFunc(waiting, refuseLate(proc.Clock()))
		}
		for len(waiting) > 0 && slices.Contains(began, 0) {
			if place := slices.Index(began, 0); !refuseLate(proc.Clock())(waiting[0]) {
				began[place] = proc.Clock()
				go readUser(node, handles, waiting[0], place, ended)
			}
			waiting[0] = bus.Fetch{}
			waiting = waiting[1:]
		}
		pool.Waiting = len(waiting)
		pool.Busy, pool.Oldest = underWay(began)
		if !looks && (pool.Busy > 0 || health.State != shard.DiskHealthy) {
			looks = true
			look.Reset(shard.DiskLookEvery)
		}
	}
}

// admitFetches puts those that can expect to have their turn in time behind those that wait, and refuses the others.
func admitFetches(waiting, batch []bus.Fetch, pool shard.ReadPool, now int64) ([]bus.Fetch, shard.ReadPool) {
	for _, one := range batch {
		if !shard.AdmitRead(pool, one.Deadline, now) {
			refuseFetch(one.Event)
			continue
		}
		waiting = append(waiting, one)
		pool.Waiting++
	}
	return waiting, pool
}

// refuseFetch tells who asked that its user cannot be read in time.
func refuseFetch(e *replica.Event) {
	if to, asked := e.Caller.(*bus.Caller); asked {
		bus.Deliver(to.Conn, bus.Responses{Message: &wire.Message{Kind: wire.Error, ID: to.ID, Code: wire.Busy,
			Text: "too many users wait to be read from the disk"}})
	}
}

// refuseLate returns what refuses a fetch whose time is over at now, and tells whether it did.
func refuseLate(now int64) func(bus.Fetch) bool {
	return func(one bus.Fetch) bool {
		late := now > one.Deadline
		if late {
			refuseFetch(one.Event)
		}
		return late
	}
}

// underWay returns how many reads are under way, and when the first of them began; 0 if none is.
func underWay(began []int64) (busy int, oldest int64) {
	for _, at := range began {
		if at > 0 && (busy == 0 || at < oldest) {
			oldest = at
		}
		if at > 0 {
			busy++
		}
	}
	return busy, oldest
}

// tellReads tells the lease sessions whether reads of files take too long, if that has changed; the newest word counts.
func tellReads(node *bus.Node, peers *bus.Peers, told, state shard.DiskState) {
	if told == state {
		return
	}
	if state == shard.DiskSlow {
		node.Log.Warn("a read of a file takes too long: neighbours that can are to lead this node's shards", "more than",
			node.Config.SlowDisk)
	} else if state == shard.DiskHealthy {
		node.Log.Info("files are read in time again")
	}
	for _, handle := range peers.Leases {
		if handle == nil {
			continue
		}
		select {
		case <-handle.Reads:
		default:
		}
		handle.Reads <- state
	}
}

// readUser reads a user from the files, which takes as long as the disk does, and gives the request back to the loop of
// its replica, or says there why it cannot be read.
func readUser(node *bus.Node, handles *bus.Replicas, one bus.Fetch, place int, ended chan<- fetched) {
	e, began := one.Event, proc.Clock()
	value, err := store.GetUser(one.DB, e.Shard, keyOf(node.Layout, e.Change.ID))
	ended <- fetched{place, proc.Clock() - began}
	if e.Exists, e.Unread = err == nil && value != nil, false; e.Exists {
		e.Current, err = store.DecodeValue(value)
		e.Current.ID = e.Change.ID
	}
	events := []*replica.Event{e}
	switch {
	case store.IsDamage(err):
		events = []*replica.Event{{Kind: replica.DataDamaged, Shard: e.Shard, Reason: err.Error()}, e}
	case err == nil && e.Kind == replica.ReadDue:
		e.Kind = replica.ReadsWell
	}
	if err != nil {
		if e.Kind != replica.ReadDue { // a try each second is not told again; STATUS has the reason
			node.Log.Error("a user cannot be read", "shard", e.Shard, "id", e.Change.ID, "error", err)
		}
		e.Kind, e.Reason = replica.ReadFailed, err.Error()
	}
	handles.ByShard[e.Shard].In <- events
}

// tryReading has a user that could not be read looked for again after a while.
func tryReading(handles *bus.Replicas, failed *replica.Event) {
	time.Sleep(replica.ReadAgainAfter)
	handles.ByShard[failed.Shard].In <- []*replica.Event{{Kind: replica.ReadDue, Shard: failed.Shard,
		Change: shard.Change{ID: failed.Change.ID}}}
}

// keyOf returns the key of a user within its shard.
func keyOf(l shard.Layout, id string) []byte {
	_, bucket := shard.ShardOf(l, id)
	return shard.AppendKey(make([]byte, 0, 160), bucket, id)
}
