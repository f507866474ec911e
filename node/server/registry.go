package server

import (
	"log/slog"
	"maps"
	"net"
	"slices"
	"time"

	"tandem/node/bus"
)

// RunRegistry tracks the open connections. It logs connections that were closed because the client did not read its
// responses, with at most one log line a second.
func RunRegistry(events <-chan bus.ConnEvent, queries <-chan chan<- bus.ConnStats, log *slog.Logger) {
	open := map[net.Conn]bus.ConnInfo{}
	closedSlow := 0
	var loggedAt time.Time

	for {
		select {
		case e := <-events:
			info := open[e.Raw]
			switch {
			case e.Closed:
				delete(open, e.Raw)
			case e.SlowReason == "": // a new connection, or more about a known one
				open[e.Raw] = e.Info
			default:
				closedSlow++
				if time.Since(loggedAt) > time.Second {
					loggedAt = time.Now()
					log.Warn("closed a connection that does not read its responses", "remote", info.Remote, "caller",
						info.Caller, "reason", e.SlowReason, "total", closedSlow)
				}
			}
		case reply := <-queries:
			all := slices.AppendSeq(make([]bus.ConnInfo, 0, len(open)), maps.Values(open))
			reply <- bus.ConnStats{Open: all, ClosedSlow: closedSlow}
		}
	}
}
