package router

import (
	"bufio"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tandem/gateway/admission"
	"tandem/gateway/api"
	"tandem/gateway/fake"
	"tandem/gateway/metrics"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/peer"
	"tandem/wire/proc"
)

func TestHurryingAReaderLosesNothing(t *testing.T) {
	ours, theirs := net.Pipe()
	go func() {
		for i := range len(smallUser) {
			hurry(ours)
			_, _ = theirs.Write([]byte{smallUser[i]})
		}
		theirs.Close()
	}()

	if got, err := io.ReadAll(hurriedReader{ours, ours}); err != nil || string(got) != smallUser {
		t.Errorf("%q, %v", got, err)
	}
}

// newLink is a connection's channels, without a loop.
func newLink() *Link {
	return &Link{"db-0", 20 * time.Millisecond, make(chan request, linkQueue), make(chan chan<- api.NodeHealth),
		make(chan struct{}, 1), make(chan viewReport, 1)}
}

// connectLink runs a connection's loop, and returns the node's end of it, which is closed when the loop has ended. The
// system takes what is written, as of a node: through a pipe a test that is slow would be a node that reads nothing.
func connectLink(t *testing.T, link *Link, offset int64) (theirs net.Conn, ended <-chan error) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	ours, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	theirs, err = listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { theirs.Close() })
	over, told := make(chan error, 1), make(chan error, 1)
	s := session{raw: ours, codec: wire.NewCodec(), in: bufio.NewReader(ours), offset: offset}
	go func() {
		over <- serveLink(linkRound{gate: admission.NewGate(admission.Config{Nodes: 1}, metrics.New()), link: link, session: s}).session.err
	}()
	go func() {
		err := <-over
		ours.Close()
		told <- err
	}()
	return theirs, told
}

// readOne reads the next frame that is no ping.
func readOne(t *testing.T, in *bufio.Reader) *wire.Message {
	t.Helper()
	for {
		body, err := wire.ReadFrame(in, nil)
		if err != nil {
			t.Fatal(err)
		}
		m := &wire.Message{}
		err = wire.NewCodec().Decode(m, body)
		if err != nil {
			t.Fatal(err)
		}
		if m.Kind != wire.Ping {
			return m
		}
	}
}

// TestTheNewestPongSetsTheClock, be it ahead of the older one or behind, and no answer but a pong does; a deadline is
// never late by it.
func TestTheNewestPongSetsTheClock(t *testing.T) {
	link := newLink()
	link.Tick = time.Hour // it is never silent
	theirs, ended := connectLink(t, link, fake.ClockOffset)
	in, shared := bufio.NewReader(theirs), &wire.Message{Kind: wire.Write, Op: wire.Delete,
		Record: wire.Record{ID: "a"}, Deadline: 1000}
	for _, ahead := range []int64{fake.ClockOffset, 3 * fake.ClockOffset, -fake.ClockOffset, 2 * fake.ClockOffset} {
		r := request{message: shared, reply: make(chan reply, 1)}
		if ahead != fake.ClockOffset {
			link.In <- r
			pong := wire.NewCodec().AppendFrame(nil, &wire.Message{Kind: wire.Pong, Clock: proc.Clock() + ahead})
			outcome := &wire.Message{Kind: wire.Outcome, ID: readOne(t, in).ID, Result: wire.Deleted, Clock: 9 * fake.ClockOffset}
			if _, err := theirs.Write(wire.NewCodec().AppendFrame(pong, outcome)); err != nil {
				t.Fatal(err)
			}
			if got := <-r.reply; got.err != nil {
				t.Fatal(got.err)
			}
		}
		link.In <- r
		got := readOne(t, in).Deadline - 1000
		if got > ahead || got < ahead-int64(time.Minute) {
			t.Errorf("%v ahead: the deadline is shifted by %v", time.Duration(ahead), time.Duration(got))
		}
	}
	if shared.ID != 0 || shared.Deadline != 1000 {
		t.Errorf("a message that tries share was changed: %+v", shared)
	}
	theirs.Close()
	<-ended
}

// TestAPingAsksForTheClockAgainAndAgain, whatever else travels, in virtual time: a slow machine is no silent node.
func TestAPingAsksForTheClockAgainAndAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link, ended := newLink(), make(chan error, 1)
		ours, theirs := net.Pipe()
		s := session{raw: ours, in: bufio.NewReader(ours), codec: wire.NewCodec()}
		go func() {
			ended <- serveLink(linkRound{gate: admission.NewGate(admission.Config{Nodes: 1}, metrics.New()), link: link, session: s}).session.err
		}()
		in := bufio.NewReader(theirs)
		for range 2 {
			body, err := wire.ReadFrame(in, nil)
			if err != nil {
				t.Fatal(err)
			}
			m := &wire.Message{}
			if err = wire.NewCodec().Decode(m, body); err != nil || m.Kind != wire.Ping {
				t.Fatal(m, err)
			}
			if _, err = theirs.Write(wire.NewCodec().AppendFrame(nil, &wire.Message{Kind: wire.Pong})); err != nil {
				t.Fatal(err)
			}
		}
		if body, err := wire.ReadFrame(in, nil); err != nil || len(body) == 0 { // and one without an answer is the last
			t.Fatal(err)
		}
		if err := <-ended; !strings.Contains(err.Error(), "silent") {
			t.Error(err)
		}
		ours.Close()
	})
}

func TestRequestsOfABrokenConnectionFail(t *testing.T) {
	link := newLink()
	theirs, ended := connectLink(t, link, 0)
	r := request{message: &wire.Message{Kind: wire.Get, Record: wire.Record{ID: "a"}}, reply: make(chan reply, 1)}
	link.In <- r
	readOne(t, bufio.NewReader(theirs))
	theirs.Close()
	if got := <-r.reply; !errors.Is(got.err, errLink) || errors.Is(got.err, errNotSent) {
		t.Errorf("%+v", got)
	}
	<-ended
}

// A process whose every tick is late still gives up a silent connection.
func TestLateTicksDoNotHideSilence(t *testing.T) {
	link := newLink()
	link.Tick = time.Nanosecond
	_, ended := connectLink(t, link, 0)

	select {
	case <-ended:
	case <-time.After(10 * time.Second):
		t.Fatal("the connection is still open")
	}
}

// TestASilentConnectionIsGivenUp, with all that waits for it, when a ping has brought nothing.
func TestASilentConnectionIsGivenUp(t *testing.T) {
	link := newLink()
	theirs, ended := connectLink(t, link, 0)
	replies := make(chan reply, 3)
	for range cap(replies) {
		link.In <- request{message: &wire.Message{Kind: wire.Get, Record: wire.Record{ID: "a"}}, reply: replies}
	}
	go func() { _, _ = io.Copy(io.Discard, theirs) }()
	for range cap(replies) {
		if got := <-replies; !errors.Is(got.err, errLink) || errors.Is(got.err, errNotSent) ||
			!strings.Contains(got.err.Error(), "db-0") {
			t.Errorf("%+v", got)
		}
	}
	if err := <-ended; !strings.Contains(err.Error(), "silent") {
		t.Error(err)
	}
}

// TestANudgeIsAnsweredByAPing: a connection that has nothing to do shows whether it works when a view has changed.
func TestANudgeIsAnsweredByAPing(t *testing.T) {
	link := newLink()
	link.Tick = time.Hour // no ping comes by itself
	link.Nudge <- struct{}{}
	theirs, _ := connectLink(t, link, 0)
	body, err := wire.ReadFrame(bufio.NewReader(theirs), nil)
	if err != nil {
		t.Fatal(err)
	}
	m := &wire.Message{}
	if err := wire.NewCodec().Decode(m, body); err != nil || m.Kind != wire.Ping {
		t.Error(m, err)
	}
	if len(link.Nudge) != 0 {
		t.Error("the nudge is still there")
	}
}

// TestANudgeEndsAPause between two dials.
func TestANudgeEndsAPause(t *testing.T) {
	link, over := newLink(), make(chan struct{})
	link.Nudge <- struct{}{}
	rejectUntil(link, errNotSent, over, link.Nudge) // returns, or the test never ends
}

// loneRouter has one connection, to an address.
func loneRouter(address string, log slog.Handler) (*Router, *Link) {
	link := newLink()
	mine := peer.FirstGreeting(shard.RoleGateway, "tandem", "", []proc.Member{{Name: "db-0"}, {Name: "db-1"}, {Name: "db-2"}},
		24)
	mine.Ring = shard.RingHash(mine.Names)
	names := proc.NewNames(address, proc.AskNameServer)
	go proc.RunNames(names)
	router := &Router{greeting: mine, Names: []proc.Names{names},
		Config: Config{Cluster: "tandem"}, Layout: shard.Layout{Nodes: 3, Shards: 24},
		Members: []proc.Member{{Name: "db-0", Address: address}},
		Links:   [][]*Link{{link}}, Views: make(chan ViewSet, 1), clusterReports: make(chan clusterReport, 1),
		viewReports: make(chan viewReport, 1), outages: make(chan outage, 1),
		gate: admission.NewGate(admission.Config{Nodes: 3}, metrics.New()), metrics: metrics.New(), log: slog.New(log)}
	router.Views <- ViewSet{Changed: make(chan struct{})}
	go mergeReports(router)
	go logOutages(router, time.Now())
	return router, link
}

// TestADialBlocksNoRequest: the node accepts and never welcomes; what is asked meanwhile is refused, and the state
// told.
func TestADialBlocksNoRequest(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	router, link := loneRouter(listener.Addr().String(), slog.DiscardHandler)
	go runLink(router, 0, link)
	for range 3 {
		conn, err := listener.Accept() // so it is being dialled now
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		r, state := request{message: &wire.Message{Kind: wire.Get}, reply: make(chan reply, 1)}, make(chan api.NodeHealth, 1)
		link.In <- r
		if got := <-r.reply; !errors.Is(got.err, errNotSent) || !strings.Contains(got.err.Error(), "db-0") {
			t.Errorf("%+v", got)
		}
		link.State <- state
		if s := <-state; s.Up || s.Reason == "" {
			t.Errorf("%+v", s)
		}
	}
}

// TestANewConnectionIsNotGivenUp: in the first second requests wait for it.
func TestANewConnectionIsNotGivenUp(t *testing.T) {
	router, link := loneRouter("127.0.0.1:1", slog.DiscardHandler)
	go runLink(router, 0, link)
	state := make(chan api.NodeHealth, 1)
	link.State <- state
	if s := <-state; s.Up || strings.Contains(s.Reason, UnreachableText) {
		t.Errorf("%+v", s)
	}
}

// A node that answers a list with more than was asked for is not believed, and what it sends is not gathered for ever.
func TestAListWithoutEnd(t *testing.T) {
	ask := &wire.Message{Kind: wire.List, Shard: 3, Limit: 4}
	r := request{message: ask}
	for i := range 3 {
		page := &wire.Message{Kind: wire.Page, Shard: 3, More: true, Records: make([]wire.Record, 2)}
		a, whole := mergePages(&r, page)
		if whole != (i == 2) || len(a.Records) != 2*(i+1) {
			t.Errorf("page %d: whole %v with %d users", i, whole, len(a.Records))
		}
	}
}
