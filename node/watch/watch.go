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
	MaxSubscribers    = 16
	QueueSize         = 1 << 10
	maxLinesPerSecond = 1000
)

// Hub holds the channels of the loop that distributes events.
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

// Event is a line for WATCH, with the shard and user that subscribers filter on.
type Event struct {
	Shard int    // -1 if it is about none
	ID    string // of a write: the user
	Line  any
}

// Subscriber is a watching connection: its filter, its queue and its counts of delivered and lost lines.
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

// Publish queues events without blocking. Those that do not fit are counted as lost.
func Publish(e *Hub, list ...Event) {
	select {
	case e.Published <- list:
	default:
		missed := <-e.Missed
		e.Missed <- missed + len(list)
	}
}

// PublishWrites publishes the entries of a Persist effect, if any subscriber wants writes.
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

// Run distributes events and never blocks on a subscriber. One that is too slow, or exceeds the rate limit, loses lines
// until the end of the second and is then told how many.
func Run(e *Hub) {
	var subscribers []Subscriber
	seconds := time.NewTicker(time.Second)

	for {
		select {
		case o := <-e.Joins:
			subscribers = append(subscribers, o)
			if o.Cancel {
				subscribers = slices.DeleteFunc(subscribers, func(other Subscriber) bool { return other.Lines == o.Lines })
			}
		case list := <-e.Published:
			for i := range subscribers {
				subscribers[i] = deliver(subscribers[i], list)
			}
		case <-seconds.C:
			missed := <-e.Missed
			e.Missed <- 0
			for i := range subscribers {
				subscribers[i] = reportLost(subscribers[i], missed)
			}
		}
	}
}

// deliver queues the events that match a subscriber, while there is room.
func deliver(o Subscriber, list []Event) Subscriber {
	for _, h := range list {
		about := o.Shard < 0 || h.Shard < 0 || o.Shard == h.Shard
		if !about || h.ID != "" && (!o.Writes || o.ID != "" && o.ID != h.ID) {
			continue
		}
		if o.lost > 0 || o.given == maxLinesPerSecond {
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

// reportLost starts a new second and reports lost lines if the queue has room. missed counts the events that were
// dropped before they reached Run.
func reportLost(o Subscriber, missed int) Subscriber {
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
