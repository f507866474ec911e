package server

import (
	"log/slog"
	"net"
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
			case e.SlowReason == "":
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
			stats := bus.ConnStats{Open: make([]bus.ConnInfo, 0, len(open)), ClosedSlow: closedSlow}
			for _, info := range open {
				stats.Open = append(stats.Open, info)
			}
			reply <- stats
		}
	}
}
