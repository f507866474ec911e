package server

import (
	"cmp"
	"errors"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/node/walk"
	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire"
	"tandem/wire/host"
)

// searchTime is how long one search frame examines users. It is well below the time after which a gateway tries the
// other replica.
const searchTime = 20 * time.Millisecond

// serveSearch responds to a search with the matching users in the next part of its shard. It has the limits of a list,
// and likewise responds only once the replica has confirmed that the scan has only committed writes (rules R1, R2).
func serveSearch(node *bus.Node, replicas *bus.Replicas, clients *bus.Clients, conn *bus.Conn, m *wire.Message) {
	if rejection := validateQuery(m); rejection != nil {
		bus.Deliver(conn, bus.Responses{Message: rejection})
		return
	}
	if rejection := reservePage(clients, conn, m.ID); rejection != nil {
		bus.Deliver(conn, bus.Responses{Message: rejection})
		return
	}
	defer releasePage(clients, conn)

	filter := bus.FilterOf(m)
	request := requestScan(replicas, int(m.Shard), bus.ScanUsers, &filter)
	scanned := <-request.opened

	response := awaitConfirmation(m.ID, request.confirmed)
	if response == nil {
		response = reserveScan(clients, m.ID, nil)
	}
	if response == nil {
		var hits wire.Message
		matcher := search.NewMatcher(search.Query(*m.Query), filter)
		_, cursor, err := walk.StartPage(node.Layout, &scanned, m)
		if err == nil {
			hits, err = walk.SearchPage(scanned.Scan, cursor, matcher, host.Clock()+int64(searchTime), true)
			if errors.Is(err, shard.ErrScan) || errors.Is(err, store.ErrValue) {
				hits, err = walk.SearchPage(scanned.Scan, cursor, matcher, host.Clock()+int64(searchTime/2), false)
			}
		}
		<-clients.Scans

		hits.ID, hits.Shard = m.ID, m.Shard
		response = &hits
		if err != nil {
			response = reportFailedRead(node, replicas, m, int(m.Shard), &scanned, err, walk.IsCorrupt(&scanned, err))
		}
	}
	store.CloseScan(scanned.Scan)

	deliverPage(conn, encodePage(conn.Codec, response))
}

// validateQuery returns the error frame for a search whose texts are invalid, or nil.
func validateQuery(m *wire.Message) *wire.Message {
	reason := search.CheckText(m.Query.Text)
	for _, a := range m.Query.Attributes {
		reason = cmp.Or(reason, search.CheckText(a.Key), search.CheckText(a.Text))
	}
	if reason == "" {
		return nil
	}

	return bus.ErrorFrame(m.ID, wire.BadRequest, "query: "+reason)
}
