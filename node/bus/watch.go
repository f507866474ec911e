package bus

import (
	"slices"
	"sync/atomic"
	"time"

	"tandem/shard"
	"tandem/shard/replica"
)

// Limits on the cost of WATCH.
const (
	MaxWatchers       = 16
	WatchQueueSize    = 1 << 10 // max lines queued per subscriber
	maxLinesPerSecond = 1000    // max lines sent to one subscriber each second
)

// AnyShard is the shard of an event that concerns the whole node, and of a subscriber who watches all shards.
const AnyShard = -1

// WatchHub holds the channels of the loop that distributes events.
type WatchHub struct {
	Published chan []WatchEvent
	Joins     chan Watcher
	Slots     chan struct{} // a semaphore for MaxWatchers: holds one element per subscriber
	// WantsWrites is whether any subscriber watches writes. If none does, no write events are built.
	WantsWrites *atomic.Bool
}

// newWatchHub returns a hub without subscribers. Start RunWatch to serve it.
func newWatchHub() WatchHub {
	return WatchHub{Published: make(chan []WatchEvent, 1<<10), Joins: make(chan Watcher),
		Slots: make(chan struct{}, MaxWatchers), WantsWrites: &atomic.Bool{}}
}

// WatchEvent is a line for WATCH, with the shard and user that subscribers filter on.
type WatchEvent struct {
	Shard int    // or AnyShard
	ID    string // id of the written user; "" if the event is not a write
	Line  any
}

// Watcher is a watching connection: its filter, its queue and its counts of delivered and lost lines.
type Watcher struct {
	Shard  int    // the shard to watch, or AnyShard
	Writes bool   // also watch writes
	ID     string // id of the user whose writes to watch; "" matches all users
	Lines  chan any
	Cancel bool // set in a value sent to WatchHub.Joins, to remove the subscriber that has the same Lines channel

	delivered int // number of lines queued this second
	lost      int // number of dropped lines that the subscriber has not been told about
}

// WatchHeader holds the fields that all WATCH lines have.
type WatchHeader struct {
	At    time.Time `json:"at"`
	Event string    `json:"event"`
}

// writeEvent reports a write as it is submitted to the WAL.
type writeEvent struct {
	WatchHeader
	Shard int    `json:"shard"`
	Op    string `json:"op"`
	ID    string `json:"id"`
	Epoch uint64 `json:"epoch"`
	LSN   uint64 `json:"lsn"`
}

// lostEvent reports how many lines were dropped since the previous lostEvent.
type lostEvent struct {
	WatchHeader
	Lines int `json:"lines"`
}

// Publish queues events. A slow subscriber cannot delay it, because RunWatch waits for nobody.
func Publish(to chan<- []WatchEvent, events ...WatchEvent) { to <- events }

// PublishWrites publishes an event for each write that fx, a replica.Persist effect, stores. It does nothing for other
// effects, or if no subscriber wants writes.
func PublishWrites(to chan<- []WatchEvent, wanted LatestBool, s int, fx *replica.Effect) {
	if fx.Kind != replica.Persist || !wanted.Load() {
		return
	}

	header := WatchHeader{At: time.Now(), Event: "write"}
	events := make([]WatchEvent, 0, len(fx.Entries))
	for i := range fx.Entries {
		if w := &fx.Entries[i]; !shard.IsReservation(w.ID) {
			line := writeEvent{WatchHeader: header, Shard: s, Op: OpNames[w.Result], ID: w.ID, Epoch: w.Epoch, LSN: w.LSN}
			events = append(events, WatchEvent{Shard: s, ID: w.ID, Line: line})
		}
	}

	Publish(to, events...)
}

// RunWatch distributes events and never blocks on a subscriber. A subscriber that is too slow, or exceeds the rate
// limit, loses lines until the end of the current second, and is then told how many it lost.
func RunWatch(hub *WatchHub) {
	var subscribers []Watcher
	seconds := time.NewTicker(time.Second)

	for {
		select {
		case sub := <-hub.Joins:
			if sub.Cancel {
				sameQueue := func(other Watcher) bool { return other.Lines == sub.Lines }
				subscribers = slices.DeleteFunc(subscribers, sameQueue)
			} else {
				subscribers = append(subscribers, sub)
			}

			hub.WantsWrites.Store(slices.ContainsFunc(subscribers, func(w Watcher) bool { return w.Writes }))
			if !sub.Cancel { // only now is every later write reported
				Offer[any](sub.Lines, WatchHeader{At: time.Now(), Event: "watching"})
			}

		case events := <-hub.Published:
			for i := range subscribers {
				subscribers[i] = deliverEvents(subscribers[i], events)
			}

		case <-seconds.C:
			for i := range subscribers {
				subscribers[i] = reportLost(subscribers[i])
			}
		}
	}
}

// deliverEvents queues the events that match a subscriber, while there is room.
func deliverEvents(sub Watcher, events []WatchEvent) Watcher {
	for _, event := range events {
		shardMatches := sub.Shard == AnyShard || event.Shard == AnyShard || sub.Shard == event.Shard
		isWrite := event.ID != ""
		userMatches := sub.ID == "" || sub.ID == event.ID
		wanted := !isWrite || (sub.Writes && userMatches)
		if !shardMatches || !wanted {
			continue
		}

		// After a loss, nothing is delivered until reportLost has told the subscriber, so that the gap shows in its place.
		if sub.lost == 0 && sub.delivered < maxLinesPerSecond && Offer(sub.Lines, event.Line) {
			sub.delivered++
		} else {
			sub.lost++
		}
	}

	return sub
}

// reportLost is called once a second. It resets a subscriber's rate limit and, if its queue has room, tells it how many
// lines it has lost.
func reportLost(sub Watcher) Watcher {
	sub.delivered = 0
	report := lostEvent{WatchHeader: WatchHeader{At: time.Now(), Event: "lost"}, Lines: sub.lost}
	if sub.lost > 0 && Offer[any](sub.Lines, report) {
		sub.lost = 0
	}

	return sub
}

// OpNames maps the result of a write to the name of its operation. It must not be modified.
var OpNames = map[shard.Result]string{shard.Created: "create", shard.Updated: "update", shard.Deleted: "delete"}
