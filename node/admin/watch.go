package admin

import (
	"encoding/json"
	"fmt"
	"net"
	"strconv"
	"time"

	"tandem/node/bus"
	"tandem/node/watch"
	"tandem/shard"
)

// WatchUsage is how WATCH is called.
const WatchUsage = "WATCH [writes | shard n | id ID]"

// aliveEvery is the interval between keep-alive lines, which reveal clients that are gone.
const aliveEvery = 5 * time.Second

// lineWatch answers WATCH: with an onlooker, to whose connection lines come from then on.
func lineWatch(wiring *bus.Wiring, args []string) any {
	o := watch.Subscriber{Shard: -1, Lines: make(chan any, watch.QueueSize), Writes: len(args) > 0}
	switch {
	case len(args) == 0, len(args) == 1 && args[0] == "writes":
		return o
	case len(args) == 2 && args[0] == "id":
		if err := shard.CheckID(args[1]); err != nil && !shard.IsLegacyID(args[1]) {
			return ErrorResponse{err.Error(), WatchUsage}
		}
		o.ID = args[1]
		o.Shard, _ = shard.ShardOf(wiring.Layout, o.ID)
	case len(args) == 2 && args[0] == "shard":
		s, err := strconv.Atoi(args[1])
		if err != nil || s < 0 || s >= wiring.Layout.Shards {
			return ErrorResponse{fmt.Sprintf("shard %q: expected a number from 0 to %d", args[1],
				wiring.Layout.Shards-1), WatchUsage}
		}
		o.Shard = s
	default:
		return ErrorResponse{"unknown arguments", WatchUsage}
	}
	if first, second := shard.Pair(wiring.Layout, o.Shard); wiring.ByShard[o.Shard] == nil {
		return ErrorResponse{fmt.Sprintf("%s holds no replica of shard %d, and sees no writes of it",
			wiring.Config.Name, o.Shard),
			fmt.Sprintf("ask %s or %s", wiring.Members[first].Name, wiring.Members[second].Name)}
	}
	return o
}

// streamEvents writes to a connection what happens, until its client has closed it. A client that has only ended what it
// sends, as nc -N does, goes on reading.
func streamEvents(e *watch.Hub, raw net.Conn, o watch.Subscriber) error {
	answer := json.NewEncoder(raw)
	select {
	case e.Slots <- struct{}{}:
	default:
		return answer.Encode(ErrorResponse{fmt.Sprintf("%d connections are already watching", watch.MaxSubscribers),
			"a later retry"})
	}
	defer func() { <-e.Slots }()
	if o.Writes {
		e.Writes <- struct{}{}
		defer func() { <-e.Writes }()
	}
	e.Joins <- o
	defer func() { e.Joins <- watch.Subscriber{Lines: o.Lines, Cancel: true} }()
	alive := time.NewTicker(aliveEvery)
	defer alive.Stop()
	err := answer.Encode(watch.Header{At: time.Now(), Event: "watching"})
	for err == nil {
		var line any
		select {
		case line = <-o.Lines:
		case <-alive.C:
			line = watch.Header{At: time.Now(), Event: "alive"}
		}
		_ = raw.SetWriteDeadline(time.Now().Add(bus.IdleTimeout))
		err = answer.Encode(line)
	}
	return err
}
