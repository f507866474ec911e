package server

import (
	"fmt"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/node/walk"
	"tandem/shard"
	"tandem/wire"
)

// pageTimeout is how long a client may take to read each page of a list, except the last page.
const pageTimeout = time.Second

// slotTimeout is how long a request waits for a slot of a page or a scan before it is rejected as busy.
const slotTimeout = 200 * time.Millisecond

// serveList serves a list from one scan of its shard. Each page is read while the previous one is sent. No page is sent
// before the replica has confirmed that the scan contains only committed writes (rules R1, R2).
func serveList(node *bus.Node, replicas *bus.Replicas, clients *bus.Clients, conn *bus.Conn, m *wire.Message) {
	if rejection := reservePage(clients, conn, m.ID); rejection != nil {
		bus.Deliver(conn, bus.Responses{Message: rejection})
		return
	}
	defer releasePage(clients, conn)

	s := int(m.Shard)
	filter := bus.FilterOf(m)
	purpose := bus.ScanUsers
	start, read := walk.StartPage, walk.ReadPage
	switch {
	case m.Kind == wire.List:
	case shard.IndexFor(&filter) == shard.EmailIndex:
		purpose = bus.ScanEmail
		start, read = walk.StartEmail, walk.ReadFiltered
	default:
		purpose = bus.ScanIndex
		start, read = walk.StartGroup, walk.ReadFiltered
	}

	request := requestScan(replicas, s, purpose, &filter)
	scanned := <-request.opened

	var last *wire.Message         // the final frame: an error or the last page
	confirmed := request.confirmed // nil once the scan is confirmed
	if m.Kind == wire.ListBy {
		last = confirmIndexed(node, m.ID, s, &scanned, &filter, confirmed)
		confirmed = nil
	}
	if last == nil {
		last = reserveScan(clients, m.ID, confirmed)
	}

	var users uint64
	var cursor walk.Cursor
	var err error
	if last == nil {
		users, cursor, err = start(node.Layout, &scanned, m)
		<-clients.Scans
	}

	var sent chan struct{} // closed once the previous page is written
	for last == nil {
		page := &wire.Message{Kind: wire.Page, ID: m.ID, Shard: m.Shard, Users: users}
		var busy *wire.Message
		if err == nil {
			busy = reserveScan(clients, m.ID, nil)
		}
		if err == nil && busy == nil {
			page.Records, cursor, err = read(scanned.Scan, cursor, wire.PageBytes)
			<-clients.Scans
		}
		page.More = cursor.Remaining > 0
		page = bus.ForVersion(page, conn.Codec.Version())

		switch {
		case busy != nil:
			last = busy
		case err != nil:
			last = reportFailedRead(node, replicas, m.ID, &scanned, shard.IndexFor(&filter), err,
				walk.IsCorrupt(&scanned, err))
		case confirmed != nil:
			last = awaitConfirmation(m.ID, confirmed)
			confirmed = nil
		case sent != nil:
			last = awaitSent(m.ID, sent, conn.Done)
		}

		if last == nil && page.More {
			sent = make(chan struct{})
			bus.Deliver(conn, bus.Responses{Frames: encodePage(conn.Codec, page), Sent: sent})
		} else if last == nil {
			last = page
		}
	}
	store.CloseScan(scanned.Scan)

	frame := encodePage(conn.Codec, last)
	last.Records = nil // free the records while the encoded frame waits to be sent
	deliverPage(conn, frame)
}

// deliverPage sends the last frame of a response that holds page slots (see reservePage). It waits until the frame has
// been sent and no longer uses memory, so that the caller may then release the slots.
func deliverPage(conn *bus.Conn, frame []byte) {
	sent := make(chan struct{})
	bus.Deliver(conn, bus.Responses{Frames: frame, Count: 1, Sent: sent})

	select {
	case <-sent:
	case <-conn.Done:
	}
}

// encodePage encodes a page into a new buffer, which is sized so that it never grows.
func encodePage(codec wire.Codec, page *wire.Message) []byte {
	size := bus.EntryOverhead + len(page.Text) + bus.RecordsSize(page.Records)

	return codec.AppendFrame(make([]byte, 0, size), page)
}

// reservePage takes a slot of conn.Pages and a slot of clients.Pages. These slots limit the number of pages in
// memory. It returns an error frame on timeout.
func reservePage(clients *bus.Clients, conn *bus.Conn, id uint64) *wire.Message {
	timeout := time.After(slotTimeout)

	text := "too many pages are waiting for clients to read them"
	rejection := bus.ErrorFrame(id, wire.Busy, text)

	select {
	case conn.Pages <- struct{}{}:
	case <-timeout:
		return rejection
	}

	select {
	case clients.Pages <- struct{}{}:
		return nil
	case <-timeout:
		<-conn.Pages
		return rejection
	}
}

func releasePage(clients *bus.Clients, conn *bus.Conn) {
	<-clients.Pages
	<-conn.Pages
}

// reserveScan takes a slot of clients.Scans, which limits concurrent reads from scans. It returns an error frame if no
// slot becomes free in time, which happens when disk reads hang. It also returns one if confirmed already holds the
// replica's refusal to serve the scan.
func reserveScan(clients *bus.Clients, id uint64, confirmed chan shard.Reply) *wire.Message {
	if !bus.Offer(clients.Scans, struct{}{}) { // create a timer only if there is no free slot
		select {
		case clients.Scans <- struct{}{}:
		case <-time.After(slotTimeout):
			return bus.ErrorFrame(id, wire.Busy, "too many pages are waiting for disk reads")
		}
	}

	if r, ok := bus.Poll(confirmed); ok {
		confirmed <- r
		if r.Refusal != 0 {
			<-clients.Scans
			return bus.ErrorFrame(id, bus.ErrorCodes[r.Refusal], r.Reason)
		}
	}

	return nil
}

// awaitSent waits until a page is sent, or returns the error frame that ends the list.
func awaitSent(id uint64, sent, closed <-chan struct{}) *wire.Message {
	select {
	case <-sent:
		return nil
	case <-closed:
		return bus.ErrorFrame(id, wire.Busy, "connection closed")
	case <-time.After(pageTimeout):
		text := fmt.Sprintf("client did not read a page within %v", pageTimeout)
		return bus.ErrorFrame(id, wire.Busy, text)
	}
}

// awaitConfirmation waits until the replica confirms that a scan may be served. It returns an error frame if the
// replica refuses or does not respond in time.
func awaitConfirmation(id uint64, confirmed <-chan shard.Reply) *wire.Message {
	var timeout <-chan time.Time
	// Avoid a timer if possible: a search waits for every shard, and most have already responded.
	if len(confirmed) == 0 {
		timeout = time.After(replicaTimeout)
	}

	select {
	case r := <-confirmed:
		if r.Refusal != 0 {
			return bus.ErrorFrame(id, bus.ErrorCodes[r.Refusal], r.Reason)
		}
		return nil
	case <-timeout:
		return unconfirmed(id)
	}
}
