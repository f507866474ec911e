package router

import (
	"bufio"
	"log/slog"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"tandem/gateway/gatewaytest/fake"
	"tandem/shard"
	"tandem/wire"
)

const slowRoundTrip = 200 * time.Millisecond

// slowConn delays all that a node sends.
type slowConn struct{ net.Conn }

func (c slowConn) Write(b []byte) (int, error) {
	time.Sleep(slowRoundTrip)
	return c.Conn.Write(b)
}

func TestALinkConnectsOverASlowNetwork(t *testing.T) {
	t.Parallel()
	node := &fake.Node{Name: "db-0", Incarnation: [16]byte{1}, Store: fake.NewStore(shard.Layout{Nodes: 3, Shards: 24})}
	listener := fake.Listen(t)
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go node.Serve(slowConn{conn})
		}
	}()

	router, link := loneRouter(listener.Addr().String(), slog.DiscardHandler)
	defer close(link.retired)
	go runLink(router, link)
	awaitLinks(t, router, 0, true)

	if got := time.Duration(link.transit.Load()); got < 2*slowRoundTrip {
		t.Errorf("got a transit time of %v, which is too short for a write", got)
	}
}

func TestOnlyATimeoutLengthensTheNextDial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		router, link, timeout := &Router{outages: make(chan outage, 1)}, testLink(), os.ErrDeadlineExceeded
		var down downtime
		for i, step := range []struct {
			cause  error
			millis int64
		}{{timeout, 200}, {timeout, 400}, {timeout, 500}, {timeout, 500}, {syscall.ECONNREFUSED, 100}} {
			down = awaitRedial(router, link, down, step.cause, 0)
			<-router.outages

			if got := dialTimeout(&router.Config, down); got.Milliseconds() != step.millis {
				t.Errorf("after dial %d: got a timeout of %v, want %d ms", i, got, step.millis)
			}
		}
	})
}

// After a dial timeout, the link reconnects a second later to restore full segments, and retries in-flight requests.
func TestADialWaitsAsLongAsANodeMayBeSilent(t *testing.T) {
	for _, c := range []struct{ silence, want time.Duration }{
		{80 * time.Millisecond, 100 * time.Millisecond},
		{9 * time.Second, 9 * time.Second},
	} {
		if got := dialTimeout(&Config{Silence: c.silence}, downtime{}); got != c.want {
			t.Errorf("with a silence of %v: got a timeout of %v, want %v", c.silence, got, c.want)
		}
	}
}

// A new link has no slack yet, and knows only how long its handshake took.
func TestTheFirstPongMayTakeAsLongAsTheHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link, ended := testLink(), make(chan error, 1)
		sampleRoundTrip(link, &session{}, 0, int64(slowRoundTrip))
		ours, theirs := net.Pipe()
		defer ours.Close()
		go func() { ended <- serveConn(link, ours, 0, 0) }()

		if _, err := wire.ReadFrame(bufio.NewReader(theirs), nil); err != nil {
			t.Fatal(err)
		}
		pinged := time.Now()
		<-ended
		if waited := time.Since(pinged); waited <= slowRoundTrip {
			t.Errorf("the link waited only %v for the pong", waited)
		}
	})
}

func TestAttemptsAllowForTheNetworkButNotForQueues(t *testing.T) {
	const quick, slow = time.Millisecond, slowRoundTrip
	for name, c := range map[string]struct {
		roundTrips []time.Duration
		want       time.Duration
	}{
		"a slow network":      {[]time.Duration{slow}, 4 * slow},
		"it has become slow":  {[]time.Duration{quick, slow, slow, slow, slow, slow, slow, slow, slow}, 4 * slow},
		"it has recovered":    {[]time.Duration{slow, slow, quick}, patientConfig().Try},
		"the node is behind":  {[]time.Duration{quick, slow, slow, slow}, patientConfig().Try},
		"a very slow network": {[]time.Duration{time.Minute}, time.Second},
	} {
		link, s := testLink(), &session{}
		for _, took := range c.roundTrips {
			sampleRoundTrip(link, s, 0, int64(took))
		}
		w, p := pendingWrite(0)
		p.views.Nodes[0].Links = []*Link{link}
		sendAttempt(&Router{Config: patientConfig()}, w, 0, p)

		op := &w.Operations[0]
		if op.retry.due != int64(c.want) || op.open[0].startBy != int64(c.want-attemptMargin) {
			t.Errorf("%s: got a timeout of %v and %v to start, want %v", name, time.Duration(op.retry.due),
				time.Duration(op.open[0].startBy), c.want)
		}
	}
}
