package admin

import (
	"encoding/json"
	"fmt"
	"net"
	"strconv"
	"time"

	"tandem/node/bus"
	"tandem/shard"
)

// WatchUsage is the syntax of WATCH.
const WatchUsage = "WATCH [writes | shard n | id ID]"

// keepAliveInterval is the interval between keep-alive lines, which detect disconnected clients.
const keepAliveInterval = 5 * time.Second

// handleWatch parses the filter of WATCH and returns a bus.Watcher, which makes Serve stream events.
func handleWatch(wiring *bus.Wiring, args []string) any {
	sub := bus.Watcher{Shard: bus.AnyShard, Lines: make(chan any, bus.WatchQueueSize), Writes: len(args) > 0}

	switch {
	case len(args) == 0, len(args) == 1 && args[0] == "writes":
		return sub
	case len(args) == 2 && args[0] == "id":
		if err := shard.CheckID(args[1]); err != nil && !shard.IsLegacyID(args[1]) {
			return ErrorResponse{err.Error(), WatchUsage}
		}
		sub.ID = args[1]
		sub.Shard, _ = shard.ShardOf(wiring.Layout, sub.ID)
	case len(args) == 2 && args[0] == "shard":
		s, err := strconv.Atoi(args[1])
		if err != nil || s < 0 || s >= wiring.Layout.Shards {
			return ErrorResponse{fmt.Sprintf("shard %q: expected a number from 0 to %d", args[1],
				wiring.Layout.Shards-1), WatchUsage}
		}
		sub.Shard = s
	default:
		return ErrorResponse{"unknown arguments for WATCH", WatchUsage}
	}

	if !hasReplica(wiring, sub.Shard) {
		return ErrorResponse{fmt.Sprintf("%s holds no replica of shard %d, so it cannot stream its writes",
			wiring.Config.Name, sub.Shard), askHolders(&wiring.Node, sub.Shard)}
	}

	return sub
}

// streamEvents writes events to a connection until a write fails. It ignores EOF, so that a client that has
// half-closed the connection, as nc -N does, keeps receiving.
func streamEvents(hub *bus.WatchHub, raw net.Conn, sub bus.Watcher) error {
	encoder := json.NewEncoder(raw)

	if !bus.Offer(hub.Slots, struct{}{}) {
		return encoder.Encode(ErrorResponse{fmt.Sprintf("%d connections are already watching", bus.MaxWatchers),
			"a retry after one of those connections has closed"})
	}
	defer func() { <-hub.Slots }()

	hub.Joins <- sub
	defer func() { hub.Joins <- bus.Watcher{Lines: sub.Lines, Cancel: true} }()

	alive := time.NewTicker(keepAliveInterval)
	defer alive.Stop()

	var err error
	for err == nil {
		var line any
		select {
		case line = <-sub.Lines:
		case <-alive.C:
			line = bus.WatchHeader{At: time.Now(), Event: "alive"}
		}

		_ = raw.SetWriteDeadline(time.Now().Add(bus.IdleTimeout))
		err = encoder.Encode(line)
	}

	return err
}
