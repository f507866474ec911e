package router

import (
	"bufio"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"tandem/gateway/gatewaytest/fake"
	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/api"
	"tandem/wire/peer"
)

func TestWakingAReaderLosesNoData(t *testing.T) {
	ours, theirs := net.Pipe()
	go func() {
		for i := range len(smallUser) {
			wakeReader(ours)
			_, _ = theirs.Write([]byte{smallUser[i]})
		}
		theirs.Close()
	}()

	if got, err := io.ReadAll(wakeableReader{ours, ours}); err != nil || string(got) != smallUser {
		t.Errorf("got %q, %v; want %q", got, err, smallUser)
	}
}

// testLink returns a link that no goroutine serves yet.
func testLink() *Link { return newLink("db-0", 20*time.Millisecond, make(chan viewReport, 1)) }

// serveConn runs serveLink on a connection that needs no handshake.
func serveConn(link *Link, conn net.Conn, clockOffset int64, inFlight int) error {
	router := &Router{Config: Config{SendTimeout: ample}, Views: NewViews(ViewSet{}), gate: gateWith(inFlight)}
	return serveLink(router, link, session{conn: conn, in: bufio.NewReader(conn), codec: wire.NewCodec(),
		views: router.Views.Load(), clockOffset: clockOffset})
}

// connectLink serves a link over loopback, and returns the node's end of the connection and the result of serveLink.
// Unlike a pipe, a socket buffers writes, so a slow test does not look like a node that has stopped reading.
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

	result := make(chan error, 1)
	go func() {
		err := serveConn(link, ours, offset, 0)
		ours.Close()
		result <- err
	}()
	return theirs, result
}

// readOne reads the next frame that is not a ping.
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

// An undecodable frame is logged with its cause, even if the node's last logged outage was just a lost connection.
func TestUndecodableFrameIsReported(t *testing.T) {
	for sent, want := range map[string]string{
		"HTTP/1.1 400":             "expected 0xce",
		"\xce\x00\x00\x00\x01\x90": "found 0 elements",
	} {
		link := testLink()
		link.tick = time.Hour // no heartbeat
		theirs, ended := connectLink(t, link, 0)
		if _, err := io.WriteString(theirs, sent); err != nil {
			t.Fatal(err)
		}

		err := <-ended
		now := outage{kind: outageKind(err), at: time.Now()}
		last := outage{kind: outageLost, at: now.at.Add(-time.Minute)}
		if !strings.Contains(err.Error(), want) || !shouldLog(now, last, last.at) {
			t.Errorf("%q: got %q of the kind %s, want %q in the log", sent, err, now.kind, want)
		}
	}
}

// The latest pong sets the clock offset, whether the offset grows or shrinks. Other responses do not change it, and a
// deadline converted to the cluster's clock is never too late.
func TestLatestPongSetsClockOffset(t *testing.T) {
	link := testLink()
	link.tick = time.Hour // no heartbeat
	theirs, ended := connectLink(t, link, fake.ClockOffset)
	in, shared := bufio.NewReader(theirs), &wire.Message{Kind: wire.Write, Op: shard.Delete,
		Record: shard.Record{ID: "a"}, Deadline: 1000}
	for _, ahead := range []int64{fake.ClockOffset, 3 * fake.ClockOffset, -fake.ClockOffset, 2 * fake.ClockOffset} {
		r := request{message: shared, reply: make(chan reply, 1), attempt: attempt{period: shard.Period{Deadline: 1}}}
		if ahead != fake.ClockOffset {
			link.requests <- r
			pong := wire.NewCodec().AppendFrame(nil, &wire.Message{Kind: wire.Pong, Clock: host.Clock() + ahead})
			outcome := &wire.Message{Kind: wire.Outcome, ID: readOne(t, in).ID, Result: shard.Deleted, Clock: 9 * fake.ClockOffset}
			if _, err := theirs.Write(wire.NewCodec().AppendFrame(pong, outcome)); err != nil {
				t.Fatal(err)
			}
			if got := <-r.reply; got.err != nil {
				t.Fatal(got.err)
			}
		}
		fake.Eventually(func() bool { return link.shared.Load() != nil })
		r.attempt.period = periodAt(link, &Wave{}, attempt{startBy: 1000}, nil)
		link.requests <- r
		got := readOne(t, in).Deadline - 1000
		if got > ahead || got < ahead-int64(time.Minute) {
			t.Errorf("node's clock %v ahead: got a deadline shifted by %v, want at most that much",
				time.Duration(ahead), time.Duration(got))
		}
	}
	if shared.ID != 0 || shared.Deadline != 1000 {
		t.Errorf("the shared message was modified: %+v", shared)
	}
	theirs.Close()
	<-ended
}

// This test runs in virtual time, so that a slow machine does not look like an unresponsive node.
func TestLinkPingsPeriodically(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link, ended := testLink(), make(chan error, 1)
		ours, theirs := net.Pipe()
		go func() { ended <- serveConn(link, ours, 0, 0) }()
		in := bufio.NewReader(theirs)
		for range 2 {
			body, err := wire.ReadFrame(in, nil)
			if err != nil {
				t.Fatal(err)
			}
			m := &wire.Message{}
			if err = wire.NewCodec().Decode(m, body); err != nil || m.Kind != wire.Ping {
				t.Fatalf("got %+v, %v; want a ping", m, err)
			}
			if _, err = theirs.Write(wire.NewCodec().AppendFrame(nil, &wire.Message{Kind: wire.Pong})); err != nil {
				t.Fatal(err)
			}
		}
		if body, err := wire.ReadFrame(in, nil); err != nil || len(body) == 0 { // this ping gets no pong
			t.Fatal(err)
		}
		if err := <-ended; !strings.Contains(err.Error(), "ping timed out") {
			t.Errorf("got error %v, want a ping timeout", err)
		}
		ours.Close()
	})
}

func TestSlowFrameKeepsTheConnectionButATrickleDoesNot(t *testing.T) {
	frame := wire.NewCodec().AppendFrame(nil, &wire.Message{Kind: wire.Pong, Text: strings.Repeat("x", wire.PageBytes)})
	for piece, arrives := range map[int]bool{16 << 10: true, 100: false} {
		synctest.Test(t, func(t *testing.T) {
			ours, theirs := net.Pipe()
			link, ended := testLink(), make(chan error, 1)
			link.Nudge <- struct{}{}
			go func() {
				ended <- serveConn(link, ours, 0, 0)
				ours.Close()
			}()
			go func() { _, _ = io.Copy(io.Discard, theirs) }()

			var err error
			for part := range slices.Chunk(frame, piece) {
				time.Sleep(2 * link.tick)
				if _, err = theirs.Write(part); err != nil {
					break
				}
			}
			if cause := <-ended; arrives != (err == nil) || !errors.Is(cause, errSilent) {
				t.Errorf("in pieces of %d bytes: got %v and then %v, want the frame to arrive: %t, and then a ping timeout",
					piece, err, cause, arrives)
			}
		})
	}
}

func TestBlockedWriteEndsAtTheSendTimeout(t *testing.T) {
	for timeout, want := range map[time.Duration]time.Duration{0: 80 * time.Millisecond, time.Second: time.Second} {
		synctest.Test(t, func(t *testing.T) {
			ours, _ := net.Pipe()
			defer ours.Close()
			router := &Router{Config: Config{SendTimeout: timeout, Silence: ample}, Views: NewViews(ViewSet{})}
			link := newLink("db-0", ample/silenceTicks, nil)
			link.Nudge <- struct{}{}

			began := time.Now()
			err := serveLink(router, link, session{conn: ours, in: bufio.NewReader(ours), codec: wire.NewCodec(),
				views: router.Views.Load()})
			if took := time.Since(began); !errors.Is(err, os.ErrDeadlineExceeded) || took != want {
				t.Errorf("got %v after %v, want a timeout after %v", err, took, want)
			}
		})
	}
}

func TestBrokenConnectionFailsPendingRequests(t *testing.T) {
	link := testLink()
	link.tick = time.Hour // no heartbeat
	theirs, ended := connectLink(t, link, 0)
	r := request{message: &wire.Message{Kind: wire.Get, Record: shard.Record{ID: "a"}}, reply: make(chan reply, 1)}
	link.requests <- r
	readOne(t, bufio.NewReader(theirs))
	theirs.Close()
	if got := <-r.reply; !errors.Is(got.err, errLink) || errors.Is(got.err, errNotSent) {
		t.Errorf("got reply %+v, want errLink without errNotSent", got)
	}
	<-ended
}

// A process whose every tick is late still closes an unresponsive connection.
func TestLateTicksDoNotHideADeadNode(t *testing.T) {
	link := testLink()
	link.tick = time.Nanosecond
	_, ended := connectLink(t, link, 0)

	select {
	case <-ended:
	case <-time.After(fake.MaxWait):
		t.Fatal("the connection is still open")
	}
}

func TestPingTimeoutFailsPendingRequests(t *testing.T) {
	synctest.Test(t, testPingTimeoutFailsPendingRequests)
}

func testPingTimeoutFailsPendingRequests(t *testing.T) {
	link, ended := testLink(), make(chan error, 1)
	ours, theirs := net.Pipe()
	defer ours.Close()
	go func() { ended <- serveConn(link, ours, 0, 0) }()
	replies := make(chan reply, 3)
	for range cap(replies) {
		link.requests <- request{message: &wire.Message{Kind: wire.Get, Record: shard.Record{ID: "a"}}, reply: replies}
	}
	go func() { _, _ = io.Copy(io.Discard, theirs) }()
	for range cap(replies) {
		if got := <-replies; !errors.Is(got.err, errLink) || errors.Is(got.err, errNotSent) ||
			!strings.Contains(got.err.Error(), "db-0") {
			t.Errorf("got reply %+v, want errLink without errNotSent, naming db-0", got)
		}
	}
	if err := <-ended; !strings.Contains(err.Error(), "ping timed out") {
		t.Errorf("got error %v, want a ping timeout", err)
	}
}

// After a view change, even an idle link checks its connection.
func TestNudgeSendsPing(t *testing.T) {
	link := testLink()
	link.tick = time.Hour // no periodic pings
	link.Nudge <- struct{}{}
	theirs, _ := connectLink(t, link, 0)
	body, err := wire.ReadFrame(bufio.NewReader(theirs), nil)
	if err != nil {
		t.Fatal(err)
	}
	m := &wire.Message{}
	if err := wire.NewCodec().Decode(m, body); err != nil || m.Kind != wire.Ping {
		t.Errorf("got %+v, %v; want a ping", m, err)
	}
	if len(link.Nudge) != 0 {
		t.Error("the nudge was not consumed")
	}
}

func TestNudgeEndsRedialPause(t *testing.T) {
	const pause = maxRedialPause
	for nudgeAfter, want := range map[time.Duration]time.Duration{0: 0, pause / 2: pause / 2, 2 * pause: pause} {
		synctest.Test(t, func(t *testing.T) {
			router, link := &Router{outages: make(chan outage, 1)}, testLink()
			defer time.AfterFunc(nudgeAfter, func() { nudge([]*Link{link}) }).Stop()

			began := time.Now()
			awaitRedial(router, link, downtime{since: began, pause: pause}, io.EOF, 0)
			if took := time.Since(began); took != want || len(link.Nudge) > 0 {
				t.Errorf("with a nudge after %v: paused for %v and left %d nudges, want %v and none", nudgeAfter, took,
					len(link.Nudge), want)
			}
		})
	}
}

// loneRouter returns a router that knows only db-0, at address, and has a single link to it. The caller starts runLink.
func loneRouter(address string, log slog.Handler) (*Router, *Link) {
	link := testLink()
	members := []host.Member{{Name: "db-0", Address: address}}
	mine := peer.FirstGreeting(shard.RoleGateway, "tandem", "", []host.Member{{Name: "db-0"}, {Name: "db-1"}, {Name: "db-2"}},
		24)
	mine.Ring = shard.RingHash(mine.Names)
	set := ViewSet{Topology: shard.Topology{Roster: peer.FoundingRoster(members)},
		Nodes: []Node{{Name: "db-0", Links: []*Link{link}}}, Changed: make(chan struct{})}
	router := &Router{greeting: mine, Book: peer.OpenBook(nil, host.AskNameServer),
		Config: Config{Cluster: "tandem", SendTimeout: ample}, Layout: shard.Layout{Nodes: 3, Shards: 24},
		Members: members, Views: NewViews(set),
		clusterReports: make(chan clusterReport, 1),
		viewReports:    make(chan viewReport, 1), outages: make(chan outage, 1),
		gate: gateWith(0), metrics: NoMetrics(), log: slog.New(log)}
	go mergeReports(router, map[string]int{})
	go logOutages(router, time.Now())
	return router, link
}

// While a node accepts connections but never completes the handshake, requests fail and state queries get a response.
func TestDialDoesNotBlockRequests(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	router, link := loneRouter(listener.Addr().String(), slog.DiscardHandler)
	go runLink(router, link)
	for range 3 {
		conn, err := listener.Accept() // a dial is now in progress
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		r, state := request{message: &wire.Message{Kind: wire.Get}, reply: make(chan reply, 1)}, make(chan api.NodeHealth, 1)
		link.requests <- r
		if got := <-r.reply; !errors.Is(got.err, errNotSent) || !strings.Contains(got.err.Error(), "db-0") {
			t.Errorf("got reply %+v, want errNotSent, naming db-0", got)
		}
		link.State <- state
		if s := <-state; s.Up || s.Reason == "" {
			t.Errorf("got state %+v, want down with a reason", s)
		}
	}
}

// A link that has only just started is not reported as unreachable, so requests keep retrying it.
func TestNewLinkIsNotUnreachable(t *testing.T) {
	router, link := loneRouter(fake.Listen(t).Addr().String(), slog.DiscardHandler)
	router.Config.Silence = time.Hour // the first dial outlasts the test
	go runLink(router, link)
	state := make(chan api.NodeHealth, 1)
	link.State <- state
	if s := <-state; s.Up || strings.Contains(s.Reason, UnreachableText) {
		t.Errorf("got state %+v, want down but not yet unreachable", s)
	}

	synctest.Test(t, func(t *testing.T) {
		router := &Router{outages: make(chan outage, 1)}
		down := awaitRedial(router, testLink(), downtime{since: time.Now()}, syscall.ECONNREFUSED, 0)
		if strings.Contains(down.err.Error(), UnreachableText) {
			t.Errorf("after the first refusal: got %v, want it not yet unreachable", down.err)
		}
	})
}

// A list response ends once it exceeds the requested limit, even if the node announces more frames.
func TestEndlessListResponseIsCutOff(t *testing.T) {
	ask := &wire.Message{Kind: wire.List, Shard: 3, Limit: 4}
	r := request{message: ask}
	for i := range 3 {
		page := &wire.Message{Kind: wire.Page, Shard: 3, More: true, Records: make([]shard.Record, 2)}
		complete := mergePage(&r, page)
		if complete != (i == 2) || len(page.Records) != 2*(i+1) {
			t.Errorf("page %d: got complete = %v with %d users, want %v with %d",
				i, complete, len(page.Records), i == 2, 2*(i+1))
		}
	}
}
