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

	rejection := validateQuery(m, q)
	if rejection == nil {
		rejection = bus.RefuseOldLookup(&node.State.Load().Constraints, conn.Codec.Version(), m)
	}
	if rejection == nil {
		rejection = reservePage(clients, conn, m.ID)
	}
	if rejection != nil {
		bus.Deliver(conn, bus.Responses{Message: rejection})
		return
	}
	defer releasePage(clients, conn)

	if len(q.Terms) == 0 {
		q.Terms = search.Compile(filter, (*search.SimpleQuery)(m.Query), nil)
	}
	usesIndex := q.Index != ""
	purpose := bus.ScanUsers
	if usesIndex {
		purpose = bus.ScanIndex
	}
	request := requestScan(replicas, int(m.Shard), purpose, &filter)
	scanned := <-request.opened

	slot, isReady := index.ReadySlot(&scanned.Indexes, q.Index)
	rejection = admitSearch(clients, m.ID, request.confirmed, usesIndex && !isReady)
	began := time.Now()
	if rejection != nil {
		endScan(node, scanned.Scan, began)
		deliverPage(conn, encodePage(conn.Codec, rejection))
		return
	}

	var hits wire.Message
	var err error
	if usesIndex {
		matcher := search.NewMatcher(q)
		hits, err = walk.SearchIndex(node.Layout, walk.IndexSearch{Scan: scanned.Scan, Slot: slot, Query: q,
			Matcher: matcher, Ranges: search.Ranges(matcher, q.Index), After: m.After, Limit: int(m.Limit),
			Sparse: index.Has(scanned.Indexes.Sparse, slot)})
	} else {
		var cursor walk.Cursor
		_, cursor, err = walk.StartPage(node.Layout, &scanned, m)
		if err == nil {
			// A raw scan is faster, but may see wiped users, so only an ordinary one proves corruption.
			hits, err = walk.SearchPage(scanned.Scan, cursor, q, host.Clock()+int64(searchTime), true)
			if errors.Is(err, shard.ErrScan) || errors.Is(err, store.ErrValue) {
				hits, err = walk.SearchPage(scanned.Scan, cursor, q, host.Clock()+int64(searchTime/2), false)
			}
		}
	}
	<-clients.Scans

	hits.ID = m.ID
	hits.Shard = m.Shard
	response := &hits
	if err != nil {
		response = reportFailedRead(node, replicas, m, int(m.Shard), &scanned, err, walk.IsCorrupt(&scanned, err))
	}
	endScan(node, scanned.Scan, began)
	deliverPage(conn, encodePage(conn.Codec, response))
}

// admitSearch waits until the replica has confirmed a search's scan, and takes a slot of clients.Scans, which the
// caller must release. Otherwise it returns an error frame.
func admitSearch(clients *bus.Clients, id uint64, confirmed <-chan shard.Reply, lacksIndex bool) *wire.Message {
	if rejection := awaitConfirmation(id, confirmed); rejection != nil {
		return rejection
	}
	if lacksIndex {
		return bus.ErrorFrame(id, wire.Backfilling, "this replica has no complete index on that field")
	}

	return reserveScan(clients, id, nil)
}

// endScan closes a search's scan, and pauses in proportion to the work since began. The client searches on when it gets
// the response, so delaying that leaves the CPU to other requests.
func endScan(node *bus.Node, scan store.Scan, began time.Time) {
	store.CloseScan(scan)
	time.Sleep(min(bus.BulkPause(node, time.Since(began)), maxSearchPause))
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
