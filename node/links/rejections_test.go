package links

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tandem/internal/proc"
	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/wire/peer"
)

// countedLines counts the lines of a log.
type countedLines struct{ n *atomic.Int64 }

func (c countedLines) Write(b []byte) (int, error) { c.n.Add(1); return len(b), nil }

// TestRejectionsAreReportedAndBounded checks that STATUS lists each rejected peer until it is accepted, that repeats
// are not logged, and that the number of entries is bounded.
func TestRejectionsAreReportedAndBounded(t *testing.T) {
	lines := countedLines{&atomic.Int64{}}
	members := []proc.Member{{Name: "db-0"}, {Name: "db-1"}, {Name: "db-2"}}
	wiring := bus.NewWiring(bus.Node{Config: config.Config{Name: "db-0"}, Layout: nodetest.Layout, Members: members,
		Log: slog.New(slog.NewTextHandler(lines, nil))})
	go RunRejections(wiring.Log, wiring.Rejected, wiring.Rejections)
	known := bus.Rejections{}
	query := func() map[string]string {
		for len(wiring.Rejected) > 0 {
			time.Sleep(time.Millisecond)
		}
		reply := make(chan bus.Rejections, 1)
		wiring.Rejections <- reply
		known = <-reply
		return known.Reasons
	}
	for range 50 {
		wiring.Rejected <- bus.Rejection{Peer: "node db-1", Mismatch: shard.OtherRing, Text: "another order"}
	}
	wiring.Rejected <- bus.Rejection{Peer: "gateway x", Mismatch: shard.OtherIncarnation, Text: "foreign"}
	if got := query(); len(got) != 2 || got["node db-1"] != "ring: another order" ||
		got["gateway x"] != "incarnation: foreign" {
		t.Errorf("got rejections %v, want db-1 for its ring and gateway x for its incarnation", got)
	}
	if n := lines.n.Load(); n != 2 {
		t.Errorf("got %d log lines, want 2", n)
	}
	wiring.Rejected <- bus.Rejection{Peer: "node db-1", Mismatch: shard.OtherShards, Text: "too many"}
	wiring.Rejected <- bus.Rejection{Peer: "gateway x"}
	if got := query(); len(got) != 1 || !strings.HasPrefix(got["node db-1"], "shards: ") {
		t.Errorf("got rejections %v, want only db-1, for its shards", got)
	}
	// Only a rejection by the peer means that this node's store was replaced.
	for _, byPeer := range []bool{false, true} {
		wiring.Rejected <- bus.Rejection{Peer: "node db-2", Mismatch: shard.OtherStore, Text: "replaced", ByPeer: byPeer}
		if query(); (known.Replaced == "replaced") != byPeer {
			t.Errorf("rejected by the peer: %v; got Replaced %q, want it set only for a rejection by the peer", byPeer, known.Replaced)
		}
	}
	for i := range 1000 {
		wiring.Rejected <- bus.Rejection{Peer: fmt.Sprint("gateway ", i), Mismatch: shard.OtherName, Text: "?"}
	}
	if got := query(); len(got) != maxRejections || got["node db-1"] == "" {
		t.Errorf("got %d rejections, want maxRejections, including db-1", len(got))
	}
}

// A mismatch that either side detects returns errPeer and is recorded as a rejection. Any other bad response returns
// errPeer without being recorded. A network error does neither.
func TestRecordDial(t *testing.T) {
	members := []proc.Member{{Name: "db-0", Address: "a:1"}, {Name: "db-1"}, {Name: "db-2"}}
	wiring := bus.NewWiring(bus.Node{Config: config.Config{Name: "db-1"}, Layout: nodetest.Layout,
		Members: members, Self: 1})
	wiring.Book = peer.OpenBook(nil, nil)
	broken := errors.New("connection refused")
	for _, c := range []struct {
		dialErr error
		text    string // the expected error message, or "" for no error
		known   bool
		want    bus.Rejection
	}{
		{nil, "", true, bus.Rejection{Peer: "to node db-0"}},
		{broken, "connection refused", false, bus.Rejection{}},
		{peer.MisfitError{In: shard.OtherRing, Text: "another order", Refused: true},
			"cannot use the peer: db-0 rejected this node: another order", true,
			bus.Rejection{Peer: "to node db-0", Mismatch: shard.OtherRing, Text: "db-0 rejected this node: another order",
				ByPeer: true}},
		{peer.MisfitError{In: shard.OtherRing, Text: "another order"}, "cannot use the peer at a:1: another order", true,
			bus.Rejection{Peer: "to node db-0", Mismatch: shard.OtherRing, Text: "another order"}},
		{peer.MisfitError{Text: "too many", Refused: true}, "cannot use the peer: db-0 rejected this node: too many", false,
			bus.Rejection{}},
	} {
		err := RecordDial(&wiring.Node, WireDial(wiring), peer.Route{Name: "db-0", Address: "a:1"}, peer.Conn{Err: c.dialErr})
		if text := fmt.Sprint(err); (err != nil || c.text != "") && text != c.text {
			t.Errorf("%v: got %v, want %q", c.dialErr, err, c.text)
		}
		if errors.Is(err, errPeer) != (err != nil && c.dialErr != broken) {
			t.Errorf("%v: got %v, want errPeer for all but network errors", c.dialErr, err)
		}
		if n := len(wiring.Rejected); c.known != (n == 1) || n > 1 {
			t.Fatalf("%v: got %d rejections, want one: %v", c.dialErr, n, c.known)
		}
		if c.known {
			if got := <-wiring.Rejected; got != c.want {
				t.Errorf("%v: got %+v, want %+v", c.dialErr, got, c.want)
			}
		}
	}
}
