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
	takeWithin = time.Second // for a page that is not the last one to leave
)

// listPage answers a list from one moment of its shard, in as many pages as it takes. The next page is read when the
// one before has left, and none is sent before the replica has said that what the scan shows is committed and may be
// given out (rules R1, R2).
func listPage(node *bus.Node, handles *bus.Replicas, clients *bus.Clients, conn *bus.Conn, m *wire.Message) {
	if refusal := admit(clients, conn, m.ID); refusal != nil {
		bus.Deliver(conn, bus.Responses{Message: refusal})
		return
	}
	defer func() { <-clients.Pages; <-conn.Pages }()
	opened, confirmed := make(chan bus.ShardScan, 1), make(chan shard.Reply, 1)
	handles.ByShard[m.Shard].Scans <- bus.ScanRequest{Shard: int(m.Shard), Opened: opened, Confirmed: confirmed}
	scanned := <-opened
	users, at, err := uint64(0), listing.Cursor{}, error(nil)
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
			bus.ReportReadError(node, handles, int(m.Shard), err, listing.IsCorrupt(scanned, err))
			last = &wire.Message{Kind: wire.Error, ID: m.ID, Code: wire.Disk, Text: err.Error()}
		case left == nil:
			last = confirmation(m.ID, confirmed)
		default:
			last = awaitLeft(m.ID, left, conn.Done)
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

// admit waits for a list's turn to make pages, among those of its connection and of all, so that what clients do not
// read is bounded. It returns the error for the list if the turn does not come.
func admit(clients *bus.Clients, conn *bus.Conn, id uint64) *wire.Message {
	late := time.NewTimer(answerWithin)
	defer late.Stop()
	text := "as many pages as are allowed wait for clients to read them"
	refusal := &wire.Message{Kind: wire.Error, ID: id, Code: wire.Busy, Text: text}
	select {
	case conn.Pages <- struct{}{}:
	case <-late.C:
		return refusal
	}
	select {
	case clients.Pages <- struct{}{}:
		return nil
	case <-late.C:
		<-conn.Pages
		return refusal
	}
}

// awaitScan waits for a turn to read a scan, which it then has, but not longer than anybody waits for the answer: reads
// may hang. It returns the error for the list if the turn does not come, or if the replica has said by then that
// nothing of the scan may be given out.
func awaitScan(clients *bus.Clients, id uint64, confirmed chan shard.Reply) *wire.Message {
	late := time.NewTimer(answerWithin)
	defer late.Stop()
	select {
	case clients.Scans <- struct{}{}:
	case <-late.C:
		return &wire.Message{Kind: wire.Error, ID: id, Code: wire.Busy, Text: "too many pages wait to be read from the disk"}
	}
	select {
	case r := <-confirmed:
		if confirmed <- r; r.Refusal != 0 {
			<-clients.Scans
			return &wire.Message{Kind: wire.Error, ID: id, Code: framing.ErrorCodes[r.Refusal], Text: r.Reason}
		}
	default:
	}
	return nil
}

// awaitLeft waits until a page has left; else it is the error that ends the list.
func awaitLeft(id uint64, left, ended <-chan struct{}) *wire.Message {
	late := time.NewTimer(takeWithin)
	defer late.Stop()
	select {
	case <-left:
		return nil
	case <-ended:
		return &wire.Message{Kind: wire.Error, ID: id, Code: wire.Busy, Text: "the connection is gone"}
	case <-late.C:
		text := fmt.Sprintf("a page was not read for %v", takeWithin)
		return &wire.Message{Kind: wire.Error, ID: id, Code: wire.Busy, Text: text}
	}
}

// confirmation waits until the replica says that what a scan shows may be given out; else it is the error for the
// request.
func confirmation(id uint64, confirmed <-chan shard.Reply) *wire.Message {
	late := time.NewTimer(answerWithin)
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
