package watch

import (
	"slices"
	"time"

	"tandem/shard"
	"tandem/shard/replica"
)

// What WATCH costs at most: connections that watch at once, lines that wait for one of them, and lines a second that it
// is given.
const (
	MaxSubscribers = 16
	QueueSize      = 1 << 10
	watchedRate    = 1000
)

// Hub is where the loop is reached that tells what happens here to whoever watches.
type Hub struct {
	Published chan []Event
	Missed    chan int // a cell: how many did not fit into Told since the last look
	Joins     chan Subscriber
	Slots     chan struct{} // has an element for each connection that watches
	Writes    chan struct{} // and for each of them that wants to see writes: without one nothing is made of these
}

// NewHub makes the channels.
func NewHub() Hub {
	e := Hub{Published: make(chan []Event, 1<<10), Missed: make(chan int, 1), Joins: make(chan Subscriber),
		Slots: make(chan struct{}, MaxSubscribers), Writes: make(chan struct{}, MaxSubscribers)}
	e.Missed <- 0
	return e
}

// Event is something that happens at this node: what it is about, and its line.
type Event struct {
	Shard int    // -1 if it is about none
	ID    string // of a write: the user
	Line  any
}

// Subscriber is a connection that watches: what it wants to see, where its lines wait, and how many it was given and has
// lost since that was told.
type Subscriber struct {
	Shard       int // -1 is any
	Writes      bool
	ID          string // of the user whose writes it wants; "" is any
	Lines       chan any
	given, lost int
	Cancel      bool
}

// Header begins each line that WATCH answers.
type Header struct {
	At    time.Time `json:"at"`
	Event string    `json:"event"`
}

// writeEvent is a write that this node hands to its WAL.
type writeEvent struct {
	Header
	Shard int    `json:"shard"`
	Op    string `json:"op"`
	ID    string `json:"id"`
	Epoch uint64 `json:"epoch"`
	LSN   uint64 `json:"lsn"`
}

// lostEvent says how many lines were left out since the last one.
type lostEvent struct {
	Header
	Lines int `json:"lines"`
}

// Publish hands over what happens, and waits for nobody: what does not fit is counted.
func Publish(e *Hub, list ...Event) {
	select {
	case e.Published <- list:
	default:
		missed := <-e.Missed
		e.Missed <- missed + len(list)
	}
}

// PublishWrites tells what a replica hands to the WAL, if somebody wants to see that.
func PublishWrites(e *Hub, s int, fx *replica.Effect) {
	if len(e.Writes) == 0 || fx.Kind != replica.Persist {
		return
	}
	list, now := make([]Event, len(fx.Entries)), time.Now()
	for i := range fx.Entries {
		w := &fx.Entries[i]
		list[i] = Event{s, w.ID, writeEvent{Header{now, "write"}, s, OpNames[w.Result], w.ID, w.Epoch, w.LSN}}
	}
	Publish(e, list...)
}

// Run is the loop that gives each onlooker the lines that it wants. It waits for none of them: one that does not
// read, or wants more lines than there may be, loses them until the second is over, and is told how many.
func Run(e *Hub) {
	onlookers, seconds := []Subscriber{}, time.NewTicker(time.Second)
	for {
		select {
		case o := <-e.Joins:
			if onlookers = append(onlookers, o); o.Cancel {
				onlookers = slices.DeleteFunc(onlookers, func(other Subscriber) bool { return other.Lines == o.Lines })
			}
		case list := <-e.Published:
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
func show(o Subscriber, list []Event) Subscriber {
	for _, h := range list {
		about := o.Shard < 0 || h.Shard < 0 || o.Shard == h.Shard
		if !about || h.ID != "" && (!o.Writes || o.ID != "" && o.ID != h.ID) {
			continue
		}
		if o.lost > 0 || o.given == watchedRate {
			o.lost++
			continue
		}
		select {
		case o.Lines <- h.Line:
			o.given++
		default:
			o.lost++
		}
	}
	return o
}

// showLost begins a second: an onlooker that has lost lines is told how many, when there is room for that; missed are
// those that were lost before anybody saw whom they were for.
func showLost(o Subscriber, missed int) Subscriber {
	o.given, o.lost = 0, o.lost+missed
	if o.lost == 0 {
		return o
	}
	select {
	case o.Lines <- lostEvent{Header{time.Now(), "lost"}, o.lost}:
		o.lost = 0
	default:
	}
	return o
}

// OpNames names what an entry of a log does. The table never changes.
var OpNames = map[shard.Result]string{shard.Created: "create", shard.Updated: "update", shard.Deleted: "delete"}
