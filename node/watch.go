package main

import (
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"tandem/shard"
	"tandem/shard/replica"
)

// What WATCH costs at most: connections that watch at once, lines that wait for one of them, and lines a second that it
// is given.
const (
	watchersMost = 16
	watchedQueue = 1 << 10
	watchedRate  = 1000
	aliveEvery   = 5 * time.Second // between two lines that say that nothing happens; so it is noticed who is gone
)

// watchUsage is how WATCH is called.
const watchUsage = "WATCH [writes | shard n | id ID]"

// events is where the loop is reached that tells what happens here to whoever watches.
type events struct {
	Told   chan []happening
	Missed chan int // a cell: how many did not fit into Told since the last look
	Joins  chan onlooker
	Seats  chan struct{} // has an element for each connection that watches
	Writes chan struct{} // and for each of them that wants to see writes: without one nothing is made of these

	OneReplica chan chan<- oneReplicaStatus // queries runViews
}

// newEvents makes the channels.
func newEvents() events {
	e := events{Told: make(chan []happening, 1<<10), Missed: make(chan int, 1), Joins: make(chan onlooker),
		Seats: make(chan struct{}, watchersMost), Writes: make(chan struct{}, watchersMost),
		OneReplica: make(chan chan<- oneReplicaStatus)}
	e.Missed <- 0
	return e
}

// happening is something that happens at this node: what it is about, and its line.
type happening struct {
	shard int    // -1 if it is about none
	id    string // of a write: the user
	line  any
}

// onlooker is a connection that watches: what it wants to see, where its lines wait, and how many it was given and has
// lost since that was told.
type onlooker struct {
	shard       int // -1 is any
	writes      bool
	id          string // of the user whose writes it wants; "" is any
	lines       chan any
	given, lost int
	over        bool
}

// moment begins each line that WATCH answers.
type moment struct {
	At    time.Time `json:"at"`
	Event string    `json:"event"`
}

// viewEvent is a new view of a shard. Role is what this node is to it, Was what it was before; "" is nothing.
type viewEvent struct {
	moment
	Shard  int    `json:"shard"`
	Change string `json:"change"`
	Epoch  uint64 `json:"epoch"`
	Leader string `json:"leader"`
	Backup string `json:"backup"`
	InSync bool   `json:"inSync"`
	Role   string `json:"role,omitempty"`
	Was    string `json:"was,omitempty"`
}

// repairEvent is how the repair of a backup stands.
type repairEvent struct {
	moment
	repairLine
}

// writeEvent is a write that this node hands to its WAL.
type writeEvent struct {
	moment
	Shard int    `json:"shard"`
	Op    string `json:"op"`
	ID    string `json:"id"`
	Epoch uint64 `json:"epoch"`
	LSN   uint64 `json:"lsn"`
}

// healthEvent is what the node lacks from now on to be ready, "" if nothing.
type healthEvent struct {
	moment
	Lacks string `json:"lacks"`
}

// lostEvent says how many lines were left out since the last one.
type lostEvent struct {
	moment
	Lines int `json:"lines"`
}

// tell hands over what happens, and waits for nobody: what does not fit is counted.
func tell(e *events, list ...happening) {
	select {
	case e.Told <- list:
	default:
		missed := <-e.Missed
		e.Missed <- missed + len(list)
	}
}

// tellWrites tells what a replica hands to the WAL, if somebody wants to see that.
func tellWrites(e *events, s int, fx *replica.Effect) {
	if len(e.Writes) == 0 || fx.Kind != replica.Persist {
		return
	}
	list, now := make([]happening, len(fx.Entries)), time.Now()
	for i := range fx.Entries {
		w := &fx.Entries[i]
		list[i] = happening{s, w.ID, writeEvent{moment{now, "write"}, s, ops[w.Result], w.ID, w.Epoch, w.LSN}}
	}
	tell(e, list...)
}

// changedViews returns the views that differ from those before; of none there were before it returns nothing.
func changedViews(node *node, before, after []shard.View) []happening {
	list := []happening{}
	role := func(v shard.View) string {
		if v.Leader != node.Self && v.Backup != node.Self {
			return ""
		}
		return roles[v.Leader == node.Self]
	}
	for s := range min(len(before), len(after)) {
		was, is := before[s], after[s]
		if is.Epoch == was.Epoch {
			continue
		}
		change := shard.ChangeNames[shard.ChangeOf(node.Layout, s, was, is)]
		list = append(list, happening{s, "", viewEvent{moment{time.Now(), "view"}, s, change, is.Epoch,
			node.Members[is.Leader].Name, node.Members[is.Backup].Name, is.InSync, role(is), role(was)}})
	}
	return list
}

// runEvents is the loop that gives each onlooker the lines that it wants. It waits for none of them: one that does not
// read, or wants more lines than there may be, loses them until the second is over, and is told how many.
func runEvents(e *events) {
	onlookers, seconds := []onlooker{}, time.NewTicker(time.Second)
	for {
		select {
		case o := <-e.Joins:
			if onlookers = append(onlookers, o); o.over {
				onlookers = slices.DeleteFunc(onlookers, func(other onlooker) bool { return other.lines == o.lines })
			}
		case list := <-e.Told:
			for i := range onlookers {
				onlookers[i] = show(onlookers[i], list)
			}
		case <-seconds.C:
			missed := <-e.Missed
			e.Missed <- 0
			for i := range onlookers {
				onlookers[i] = showLost(onlookers[i], missed)
			}
		}
	}
}

// show gives an onlooker what it wants of a list, as far as there is room.
func show(o onlooker, list []happening) onlooker {
	for _, h := range list {
		about := o.shard < 0 || h.shard < 0 || o.shard == h.shard
		if !about || h.id != "" && (!o.writes || o.id != "" && o.id != h.id) {
			continue
		}
		if o.lost > 0 || o.given == watchedRate {
			o.lost++
			continue
		}
		select {
		case o.lines <- h.line:
			o.given++
		default:
			o.lost++
		}
	}
	return o
}

// showLost begins a second: an onlooker that has lost lines is told how many, when there is room for that; missed are
// those that were lost before anybody saw whom they were for.
func showLost(o onlooker, missed int) onlooker {
	o.given, o.lost = 0, o.lost+missed
	if o.lost == 0 {
		return o
	}
	select {
	case o.lines <- lostEvent{moment{time.Now(), "lost"}, o.lost}:
		o.lost = 0
	default:
	}
	return o
}

// lineWatch answers WATCH: with an onlooker, to whose connection lines come from then on.
func lineWatch(wiring *wiring, args []string) any {
	o := onlooker{shard: -1, lines: make(chan any, watchedQueue), writes: len(args) > 0}
	switch {
	case len(args) == 0, len(args) == 1 && args[0] == "writes":
		return o
	case len(args) == 2 && args[0] == "id":
		if err := shard.CheckID(args[1]); err != nil && !shard.IsLegacyID(args[1]) {
			return fault{err.Error(), watchUsage}
		}
		o.id = args[1]
		o.shard, _ = shard.ShardOf(wiring.Layout, o.id)
	case len(args) == 2 && args[0] == "shard":
		s, err := strconv.Atoi(args[1])
		if err != nil || s < 0 || s >= wiring.Layout.Shards {
			return fault{fmt.Sprintf("shard %q: expected a number from 0 to %d", args[1], wiring.Layout.Shards-1), watchUsage}
		}
		o.shard = s
	default:
		return fault{"these arguments are not known", watchUsage}
	}
	if first, second := shard.Pair(wiring.Layout, o.shard); wiring.ByShard[o.shard] == nil {
		return fault{fmt.Sprintf("%s holds no replica of shard %d, and sees no writes of it", wiring.Config.Name, o.shard),
			fmt.Sprintf("ask %s or %s", wiring.Members[first].Name, wiring.Members[second].Name)}
	}
	return o
}

// watch writes to a connection what happens, until its client has closed it. A client that has only ended what it
// sends, as nc -N does, goes on reading.
func watch(e *events, raw net.Conn, o onlooker) error {
	answer := json.NewEncoder(raw)
	select {
	case e.Seats <- struct{}{}:
	default:
		return answer.Encode(fault{fmt.Sprintf("%d connections watch already", watchersMost), "the same line again, later"})
	}
	defer func() { <-e.Seats }()
	if o.writes {
		e.Writes <- struct{}{}
		defer func() { <-e.Writes }()
	}
	e.Joins <- o
	defer func() { e.Joins <- onlooker{lines: o.lines, over: true} }()
	alive := time.NewTicker(aliveEvery)
	defer alive.Stop()
	err := answer.Encode(moment{time.Now(), "watching"})
	for err == nil {
		var line any
		select {
		case line = <-o.lines:
		case <-alive.C:
			line = moment{time.Now(), "alive"}
		}
		_ = raw.SetWriteDeadline(time.Now().Add(idleFor))
		err = answer.Encode(line)
	}
	return err
}
