package watch

import (
	"slices"
	"time"

	"tandem/shard"
	"tandem/shard/replica"
)

// Limits on the cost of WATCH.
const (
	MaxSubscribers    = 16
	QueueSize         = 1 << 10 // max lines queued per subscriber
	maxLinesPerSecond = 1000    // max lines sent to one subscriber each second
)

// Hub holds the channels of the loop that distributes events.
type Hub struct {
	Published chan []Event
	Missed    chan int // holds one count: the events dropped this second because Published was full
	Joins     chan Subscriber
	Slots     chan struct{} // a semaphore for MaxSubscribers: holds one element per subscriber
	// Writes holds one element for each subscriber that watches writes. While it is empty, no write events are built.
	Writes chan struct{}
}

// NewHub returns a hub without subscribers. Start Run to serve it.
func NewHub() Hub {
	hub := Hub{Published: make(chan []Event, 1<<10), Missed: make(chan int, 1), Joins: make(chan Subscriber),
		Slots: make(chan struct{}, MaxSubscribers), Writes: make(chan struct{}, MaxSubscribers)}
	hub.Missed <- 0

	return hub
}

// Event is a line for WATCH, with the shard and user that subscribers filter on.
type Event struct {
	Shard int    // -1 if the event concerns no shard
	ID    string // id of the written user; "" if the event is not a write
	Line  any
}

// Subscriber is a watching connection: its filter, its queue and its counts of delivered and lost lines.
type Subscriber struct {
	Shard     int // the shard to watch; -1 matches all shards
	Writes    bool
	ID        string // id of the user whose writes to watch; "" matches all users
	Lines     chan any
	delivered int  // number of lines queued this second
	lost      int  // number of dropped lines that the subscriber has not been told about
	Cancel    bool // set in a value sent to Hub.Joins, to remove the subscriber that has the same Lines channel
}

// Header holds the fields that all WATCH lines have.
type Header struct {
	At    time.Time `json:"at"`
	Event string    `json:"event"`
}

// writeEvent reports a write as it is submitted to the WAL.
type writeEvent struct {
	Header
	Shard int    `json:"shard"`
	Op    string `json:"op"`
	ID    string `json:"id"`
	Epoch uint64 `json:"epoch"`
	LSN   uint64 `json:"lsn"`
}

// lostEvent reports how many lines were dropped since the previous lostEvent.
type lostEvent struct {
	Header
	Lines int `json:"lines"`
}

// Publish queues events without blocking. Those that do not fit are counted as lost.
func Publish(hub *Hub, events ...Event) {
	select {
	case hub.Published <- events:
	default:
		missed := <-hub.Missed
		hub.Missed <- missed + len(events)
	}
}

// PublishWrites publishes an event for each write that fx, a replica.Persist effect, stores. It does nothing for other
// effects, or if no subscriber wants writes.
func PublishWrites(hub *Hub, s int, fx *replica.Effect) {
	if len(hub.Writes) == 0 || fx.Kind != replica.Persist {
		return
	}

	now := time.Now()
	events := make([]Event, len(fx.Entries))
	for i := range fx.Entries {
		w := &fx.Entries[i]
		events[i] = Event{s, w.ID, writeEvent{Header{now, "write"}, s, OpNames[w.Result], w.ID, w.Epoch, w.LSN}}
	}

	Publish(hub, events...)
}

// Run distributes events and never blocks on a subscriber. A subscriber that is too slow, or exceeds the rate limit,
// loses lines until the end of the current second, and is then told how many it lost.
func Run(hub *Hub) {
	var subscribers []Subscriber
	seconds := time.NewTicker(time.Second)

	for {
		select {
		case sub := <-hub.Joins:
			subscribers = append(subscribers, sub)
			if sub.Cancel {
				sameQueue := func(other Subscriber) bool { return other.Lines == sub.Lines }
				subscribers = slices.DeleteFunc(subscribers, sameQueue)
			}

		case events := <-hub.Published:
			for i := range subscribers {
				subscribers[i] = deliver(subscribers[i], events)
			}

		case <-seconds.C:
			missed := <-hub.Missed
			hub.Missed <- 0
			for i := range subscribers {
				subscribers[i] = reportLost(subscribers[i], missed)
			}
		}
	}
}

// deliver queues the events that match a subscriber, while there is room.
func deliver(sub Subscriber, events []Event) Subscriber {
	for _, event := range events {
		shardMatches := sub.Shard < 0 || event.Shard < 0 || sub.Shard == event.Shard
		userMatches := event.ID == "" || sub.Writes && (sub.ID == "" || sub.ID == event.ID)
		if !shardMatches || !userMatches {
			continue
		}

		if sub.lost > 0 || sub.delivered == maxLinesPerSecond {
			sub.lost++
			continue
		}

		select {
		case sub.Lines <- event.Line:
			sub.delivered++
		default:
			sub.lost++
		}
	}

	return sub
}

// reportLost is called once a second. It resets a subscriber's rate limit and, if its queue has room, tells it how many
// lines it has lost. missed counts the events that were dropped before they reached Run.
func reportLost(sub Subscriber, missed int) Subscriber {
	sub.delivered = 0
	sub.lost += missed
	if sub.lost == 0 {
		return sub
	}

	select {
	case sub.Lines <- lostEvent{Header{time.Now(), "lost"}, sub.lost}:
		sub.lost = 0
	default:
	}

	return sub
}

// OpNames maps the result of a write to the name of its operation. It must not be modified.
var OpNames = map[shard.Result]string{shard.Created: "create", shard.Updated: "update", shard.Deleted: "delete"}
