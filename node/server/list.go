package server

import (
	"fmt"
	"time"

	"tandem/node/bus"
	"tandem/node/framing"
	"tandem/node/listing"
	"tandem/node/store"
	"tandem/shard"
	"tandem/wire"
)

const (
	pageTimeout = time.Second // for a page that is not the last one to leave
)

// listPage serves a list from one snapshot of its shard. Each page is read while the previous one is sent, and none is
// sent before the replica confirms that the scan is committed (rules R1, R2).
func listPage(node *bus.Node, replicas *bus.Replicas, clients *bus.Clients, conn *bus.Conn, m *wire.Message) {
	if rejection := admit(clients, conn, m.ID); rejection != nil {
		bus.Deliver(conn, bus.Responses{Message: rejection})
		return
	}
	defer func() {
		<-clients.Pages
		<-conn.Pages
	}()

	opened, confirmed := make(chan bus.ShardScan, 1), make(chan shard.Reply, 1)
	replicas.ByShard[m.Shard].Scans <- bus.ScanRequest{Shard: int(m.Shard), Opened: opened, Confirmed: confirmed}
	scanned := <-opened

	var users uint64
	var at listing.Cursor
	var err error
	last := awaitScan(clients, m.ID, confirmed) // what ends the list
	if last == nil {
		users, at, err = listing.Start(node.Layout, scanned, m)
		<-clients.Scans
	}

	var left chan struct{} // closed when the last page that was sent has left
	for last == nil {
		page, late := &wire.Message{Kind: wire.Page, ID: m.ID, Shard: m.Shard, Users: users}, (*wire.Message)(nil)
		if err == nil {
			late = awaitScan(clients, m.ID, nil)
		}
		if err == nil && late == nil {
			page.Records, at, err = listing.Read(scanned.Scan, at, wire.PageBytes)
			<-clients.Scans
		}
		page.More = at.Remaining > 0
		switch {
		case late != nil:
			last = late
		case err != nil:
			bus.ReportReadError(node, replicas, int(m.Shard), err, listing.IsCorrupt(scanned, err))
			last = &wire.Message{Kind: wire.Error, ID: m.ID, Code: wire.Disk, Text: err.Error()}
		case left == nil:
			last = confirmation(m.ID, confirmed)
		default:
			last = awaitSent(m.ID, left, conn.Done)
		}
		if last == nil && page.More {
			left = make(chan struct{})
			bus.Deliver(conn, bus.Responses{Frames: appendPage(conn.Codec, page), Sent: left})
		} else if last == nil {
			last = page
		}
	}
	store.CloseScan(scanned.Scan)

	left = make(chan struct{})
	bus.Deliver(conn, bus.Responses{Frames: appendPage(conn.Codec, last), Count: 1, Sent: left})
	last.Records = nil // only the frame is kept
	select {           // until then it is in memory
	case <-left:
	case <-conn.Done:
	}
}

// appendPage makes the frame of a page, in a buffer that is large enough at once.
func appendPage(codec wire.Codec, page *wire.Message) []byte {
	size := framing.EntryOverhead + len(page.Text)
	for i := range page.Records {
		size += framing.EntryOverhead + len(page.Records[i].ID) + len(page.Records[i].Name) + len(page.Records[i].Email)
	}
	return codec.AppendFrame(make([]byte, 0, size), page)
}

// admit reserves a page slot of the connection and one of the node, which bound unread pages. It returns an error frame
// on timeout.
func admit(clients *bus.Clients, conn *bus.Conn, id uint64) *wire.Message {
	late := time.NewTimer(replicaTimeout)
	defer late.Stop()
	text := "too many pages are waiting for clients to read them"
	rejection := &wire.Message{Kind: wire.Error, ID: id, Code: wire.Busy, Text: text}
	select {
	case conn.Pages <- struct{}{}:
	case <-late.C:
		return rejection
	}
	select {
	case clients.Pages <- struct{}{}:
		return nil
	case <-late.C:
		<-conn.Pages
		return rejection
	}
}

// awaitScan takes a slot for reading a scan. It returns an error frame on timeout, as reads may hang, or if the replica
// has already rejected the scan.
func awaitScan(clients *bus.Clients, id uint64, confirmed chan shard.Reply) *wire.Message {
	late := time.NewTimer(replicaTimeout)
	defer late.Stop()
	select {
	case clients.Scans <- struct{}{}:
	case <-late.C:
		return &wire.Message{Kind: wire.Error, ID: id, Code: wire.Busy, Text: "too many pages wait to be read from the disk"}
	}
	select {
	case r := <-confirmed:
		confirmed <- r
		if r.Refusal != 0 {
			<-clients.Scans
			return &wire.Message{Kind: wire.Error, ID: id, Code: framing.ErrorCodes[r.Refusal], Text: r.Reason}
		}
	default:
	}
	return nil
}

// awaitSent waits until a page is sent, or returns the error frame that ends the list.
func awaitSent(id uint64, left, ended <-chan struct{}) *wire.Message {
	late := time.NewTimer(pageTimeout)
	defer late.Stop()
	select {
	case <-left:
		return nil
	case <-ended:
		return &wire.Message{Kind: wire.Error, ID: id, Code: wire.Busy, Text: "the connection is gone"}
	case <-late.C:
		text := fmt.Sprintf("a page was not read for %v", pageTimeout)
		return &wire.Message{Kind: wire.Error, ID: id, Code: wire.Busy, Text: text}
	}
}

// confirmation waits until the replica confirms a scan, or returns an error frame.
func confirmation(id uint64, confirmed <-chan shard.Reply) *wire.Message {
	late := time.NewTimer(replicaTimeout)
	defer late.Stop()
	select {
	case r := <-confirmed:
		if r.Refusal != 0 {
			return &wire.Message{Kind: wire.Error, ID: id, Code: framing.ErrorCodes[r.Refusal], Text: r.Reason}
		}
		return nil
	case <-late.C:
		return tooLate(id)
	}
}
