package main

import (
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/wire"
)

// A list that exceeds one page arrives in several pages. All show the same point in time, despite concurrent writes.
func TestLargeListArrivesInSeveralPages(t *testing.T) {
	wirings := startCluster(t)
	s := 2
	lead := wirings[shard.InitialView(testLayout, s).Leader]
	c := connect(t, lead)
	ids := nodetest.SortByKeyIn(testLayout, idsOf(s, 80))
	big := func(n int, op shard.Op) *wire.Message {
		m := write(ids[n], op, byte(n))
		m.Request[2], m.Record.Name = byte(op), strings.Repeat("n", 15000)
		return m
	}
	for i := range ids {
		c.must(shard.Created, big(i, shard.Create))
	}

	// A stall of the machine can end a list with an error. The next one then starts without the users deleted so far.
	other := connect(t, lead)
	for first, last := 0, len(ids)-1; ; first, last = first+1, last-1 {
		want := ids[first : last+1]
		// An empty After is the same as none.
		page := c.askServed(&wire.Message{Kind: wire.List, ID: 7, Shard: uint64(s), After: []byte{}, Limit: 1000})
		other.must(shard.Deleted, big(last, shard.Delete))
		other.must(shard.Deleted, big(first, shard.Delete))

		got, pages := []string{}, 1
		for ; page.Code != wire.Busy; pages++ {
			if page.Kind != wire.Page || page.ID != 7 || page.Users != uint64(len(want)) {
				t.Fatalf("page %d: got %+v, want a page of request 7 with a total of %d users", pages, page, len(want))
			}
			for _, r := range page.Records {
				got = append(got, r.ID)
			}
			if !page.More {
				break
			}
			page = c.hear()
		}
		if page.Code == wire.Busy && first < 3 {
			continue
		}

		if pages < 3 || !slices.Equal(got, want) {
			t.Errorf("got %d users in %d pages and %q, want the %d initial users in at least 3", len(got), pages, page.Text, len(want))
		}
		break
	}
	if text := line(t, lead, "LIST 0 1000"); !strings.Contains(text, "a smaller limit") {
		t.Errorf("LIST of over a megabyte: got %.200s, want an error that asks for a smaller limit", text)
	}
}

// A client that requests lists but never reads them is limited to its share of pages and then disconnected, which frees
// its pages and buffers. Other clients are served in the meantime.
func TestClientThatDoesNotReadIsDisconnected(t *testing.T) {
	wirings := startCluster(t)
	s := 2
	lead := wirings[shard.InitialView(testLayout, s).Leader]
	good, silent := connect(t, lead), connect(t, lead)
	ids := idsOf(s, 40)
	for i, id := range ids {
		m := write(id, shard.Create, byte(i))
		m.Record.Name = strings.Repeat("n", 15000)
		good.must(shard.Created, m)
	}
	_ = silent.raw.(*net.TCPConn).SetReadBuffer(4096)
	frames := []byte(nil)
	for i := range bus.MaxInFlight {
		frames = wire.NewCodec().AppendFrame(frames, &wire.Message{Kind: wire.List, ID: uint64(i + 2), Shard: uint64(s),
			Limit: 1000})
	}

	// One burst may not fill the socket: if the machine stalls, its lists get short Busy errors instead of pages.
	_ = silent.raw.SetDeadline(time.Time{})
	go func() {
		for err := error(nil); err == nil; {
			_, err = silent.raw.Write(frames)
		}
	}()

	share, most, served := int(lead.Config.BufferedPerConnMB<<20/bus.MaxPageBytes), 0, 0
	eventually(t, "the slow client is disconnected", func() bool {
		get := &wire.Message{Kind: wire.Get, ID: 5, Shard: uint64(s), Record: shard.Record{ID: ids[0]}}
		switch a := good.ask(get); {
		case a.Result == shard.Found:
			served++
		case a.Code != wire.Unavailable && !strings.Contains(a.Text, "disk reads"):
			// A lease or a disk read expires if the whole machine stalls, which is not the slow client's fault.
			t.Fatalf("other client: got %+v, want Found", a)
		}
		most = max(most, len(lead.Pages))
		counted := make(chan bus.ConnStats, 1)
		lead.ConnStats <- counted
		return (<-counted).ClosedSlow > 0
	})
	if most == 0 || most > share || served == 0 {
		t.Errorf("the slow client held %d pages, want 1 to %d; the other client was served %d times, want at least once", most, share, served)
	}
	eventually(t, "its pages and buffers are freed", func() bool { return len(lead.Pages)+len(lead.Buffered) == 0 })
	if text := line(t, lead, "STATUS"); !strings.Contains(text, `"closedUnread":1`) {
		t.Errorf("got STATUS %s, want closedUnread 1", text)
	}
}
