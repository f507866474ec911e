package server

import (
	"cmp"
	"errors"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/node/walk"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/search"
	"tandem/wire"
	"tandem/wire/host"
)

// searchTime is how long one search frame examines users. It is well below the time after which a gateway tries the
// other replica.
const searchTime = 20 * time.Millisecond

// maxSearchPause keeps a short page within the ordinary deadline.
const maxSearchPause = 4 * searchTime

// serveSearch responds to a search with the matching users in the next part of its shard. It has the limits of a list,
// and likewise responds only once the replica has confirmed that the scan has only committed writes (rules R1, R2).
func serveSearch(node *bus.Node, replicas *bus.Replicas, clients *bus.Clients, conn *bus.Conn, m *wire.Message) {
	filter := bus.FilterOf(m)
	q := (*search.Query)(cmp.Or(m.Selection, &wire.Selection{}))
	if rejection := validateQuery(m, q); rejection != nil {
		bus.Deliver(conn, bus.Responses{Message: rejection})
		return
	}
	if rejection := bus.RefuseOldLookup(&node.State.Load().Constraints, conn.Codec.Version(), m); rejection != nil {
		bus.Deliver(conn, bus.Responses{Message: rejection})
		return
	}
	if rejection := reservePage(clients, conn, m.ID); rejection != nil {
		bus.Deliver(conn, bus.Responses{Message: rejection})
		return
	}
	defer releasePage(clients, conn)

	if len(q.Terms) == 0 {
		q.Terms = search.Compile(filter, (*search.SimpleQuery)(m.Query), nil)
	}
	purpose := bus.ScanUsers
	if q.Index != "" {
		purpose = bus.ScanIndex
	}
	request := requestScan(replicas, int(m.Shard), purpose, &filter)
	scanned := <-request.opened

	response := awaitConfirmation(m.ID, request.confirmed)
	slot, isReady := index.ReadySlot(&scanned.Indexes, q.Index)
	if response == nil && q.Index != "" && !isReady {
		response = bus.ErrorFrame(m.ID, wire.Backfilling, "this replica has no complete index on that field")
	}
	if response == nil {
		response = reserveScan(clients, m.ID, nil)
	}
	began := time.Now()
	if response == nil {
		var hits wire.Message
		var cursor walk.Cursor
		var err error
		if q.Index != "" {
			matcher := search.NewMatcher(q)
			hits, err = walk.SearchIndex(node.Layout, walk.IndexSearch{Scan: scanned.Scan, Slot: slot, Query: q,
				Matcher: matcher, Ranges: search.Ranges(matcher, q.Index), After: m.After, Limit: int(m.Limit)})
		} else {
			_, cursor, err = walk.StartPage(node.Layout, &scanned, m)
		}
		if q.Index == "" && err == nil {
			hits, err = walk.SearchPage(scanned.Scan, cursor, q, host.Clock()+int64(searchTime), true)
			if errors.Is(err, shard.ErrScan) || errors.Is(err, store.ErrValue) {
				hits, err = walk.SearchPage(scanned.Scan, cursor, q, host.Clock()+int64(searchTime/2), false)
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

	// A scan continues when it gets the response, so delaying that slows it down.
	time.Sleep(min(bus.BulkPause(node, time.Since(began)), maxSearchPause))
	deliverPage(conn, encodePage(conn.Codec, response))
}

// validateQuery returns the error frame for an invalid search, or nil.
func validateQuery(m *wire.Message, q *search.Query) *wire.Message {
	reason := search.CheckText(m.Query.Text)
	for _, a := range m.Query.Attributes {
		reason = cmp.Or(reason, search.CheckText(a.Key), search.CheckText(a.Text))
	}
	if !search.IsValid(q) {
		reason = "the selection has an invalid field, operator, value or jump"
	}
	if reason == "" {
		return nil
	}

	return bus.ErrorFrame(m.ID, wire.BadRequest, "query: "+reason)
}
