package server

import (
	"time"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/wire"
)

// slotTimeout is how long a request waits for a slot of a page or a scan before it is rejected as busy.
const slotTimeout = 200 * time.Millisecond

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
		confirmed <- r // put it back for awaitConfirmation
		if r.Refusal != 0 {
			<-clients.Scans
			return bus.ErrorFrame(id, bus.ErrorCodes[r.Refusal], r.Reason)
		}
	}

	return nil
}
