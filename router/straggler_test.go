package router

import (
	"errors"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"tandem/gateway/gatewaytest/fake"
	"tandem/internal/host"
	"tandem/shard"
	"tandem/shard/lag"
	"tandem/wire"
)

// idleRouter returns a router with three connected nodes, whose links no goroutine serves. Node 0 leads shard 0.
func idleRouter() (*Router, *ViewSet) {
	layout := shard.Layout{Nodes: 3, Shards: 24}
	set := ViewSet{Views: fake.NewStore(layout).Views}
	for _, name := range []string{"db-0", "db-1", "db-2"} {
		links := []*Link{newLink(name, time.Millisecond, nil), newLink(name, time.Millisecond, nil)}
		set.Nodes = append(set.Nodes, Node{Name: name, Links: links})
		setConduct(conduct{connected: true}, links...)
	}
	router := &Router{Config: Config{Try: 50 * time.Millisecond, Deadline: ample, Links: 2}, Layout: layout,
		Views: NewViews(set), metrics: NoMetrics()}

	return router, router.Views.Load()
}

func setConduct(c conduct, links ...*Link) {
	for _, link := range links {
		link.conduct.Store(&c)
	}
}

func straggling() conduct { return conduct{connected: true, straggles: true} }

func TestOnlyANodeThatAloneIsLateAgainStraggles(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name                string
		ping, stall, others time.Duration
		links               int
		hasLapsed, want     bool
	}{
		{name: "late again", ping: 300 * ms, links: 2, hasLapsed: true, want: true},
		{name: "late once", ping: 300 * ms, links: 2},
		{name: "far away", ping: 80 * ms, links: 2, hasLapsed: true},
		{name: "a queue at one link", ping: 300 * ms, links: 1, hasLapsed: true},
		{name: "the gateway has stalled", ping: 300 * ms, stall: 280 * ms, links: 2, hasLapsed: true},
		{name: "all are slow", ping: 300 * ms, others: 300 * ms, links: 2, hasLapsed: true},
	} {
		router, set := idleRouter()
		for _, node := range set.Nodes[1:] {
			noteConduct(router, node.Links[0], observeTick(&session{slowestPing: c.others}, 0))
		}
		for _, link := range slices.Backward(set.Nodes[0].Links[:c.links]) {
			if c.hasLapsed {
				setConduct(conduct{lapses: lag.Record{LapsedAt: host.Clock() - int64(time.Second)}}, link)
			}
			noteConduct(router, link, observeTick(&session{timedPing: host.Clock() - int64(c.ping)}, c.stall))
		}

		if got := Stragglers(set); (got == 1) != c.want || got > 1 {
			t.Errorf("%s: got the stragglers %b", c.name, got)
		}
	}
}

// Over a long path, the next ping leaves before the last pong has arrived.
func TestOverlappingPingsAreSeparateLapses(t *testing.T) {
	s := &session{codec: wire.NewCodec()}
	encodePing(nil, s, &heartbeat{})
	encodePing(nil, s, &heartbeat{})
	if s.timedPing != s.pings[0] {
		t.Errorf("got %d, want the first of the pings %v", s.timedPing, s.pings)
	}

	deliverResponses(testLink(), &outgoing{}, []*wire.Message{{Kind: wire.Pong}}, s)
	encodePing(nil, s, &heartbeat{})
	if s.timedPing != s.pings[1] {
		t.Errorf("got %d, want the last of the pings %v", s.timedPing, s.pings)
	}
}

func TestTimeoutsAreOneLapseUntilTheNodeResponds(t *testing.T) {
	router, set := idleRouter()
	link := set.Nodes[0].Links[0]
	for i, step := range []struct{ responds, timedOut, want bool }{
		{true, true, false}, {false, true, false}, {true, false, false}, {false, true, true},
	} {
		if step.responds {
			link.clock.Store(&shard.ClockSample{At: host.Clock()})
		}
		noteConduct(router, link, observeFailure(link, step.timedOut))

		if got := link.conduct.Load().lapses.Probation > 0; got != step.want {
			t.Errorf("after failure %d: got a probation: %v", i, got)
		}
	}
}

func TestAStragglerIsBypassedUnlessItIsNeeded(t *testing.T) {
	for _, c := range []struct {
		name             string
		backup           conduct
		inSync, bypassed bool
	}{
		{"a prompt backup", conduct{connected: true}, true, true},
		{"out of sync", conduct{connected: true}, false, false},
		{"cut off", conduct{}, true, false},
		{"late too", straggling(), true, false},
	} {
		router, set := idleRouter()
		v := &set.Views[0]
		v.InSync = c.inSync
		setConduct(straggling(), set.Nodes[v.Leader].Links...)
		setConduct(c.backup, set.Nodes[v.Backup].Links...)
		set.Nodes[v.Leader].Links[0].transit.Store(int64(maxTransit))

		w, p := NextWave(nil, 1), &pass{views: set, now: 1, deadline: math.MaxInt64}
		op := &w.Operations[0]
		startOperation(w, op, p.now, p)
		if (op.retry.node == v.Backup) != c.bypassed {
			t.Errorf("%s: the first attempt goes to node %d", c.name, op.retry.node)
		}

		op.retry.node = v.Leader
		sendAttempt(router, w, 0, p)
		if wait := time.Duration(op.retry.due - p.now); (wait == router.Config.Try) != c.bypassed {
			t.Errorf("%s: an attempt at the straggler is awaited for %v", c.name, wait)
		}
	}
}

func TestACoverAvoidsAStragglerUnlessItIsNeeded(t *testing.T) {
	router, set := idleRouter()
	setConduct(straggling(), set.Nodes[0].Links...)

	for turn := range 6 {
		excluded := NewExclusions()
		isNeeded := turn >= 3
		excluded.unresponsive[1] = isNeeded

		avoided := withAvoided(set, excluded, Stragglers(set))
		cover, err := shard.Cover(router.Layout, set.Views, excluded.unresponsive, avoided, turn)
		if err != nil || slices.Contains(cover, 0) != isNeeded {
			t.Errorf("turn %d: got %v, %v", turn, cover, err)
		}
	}
}

func TestAFeedIgnoresTheSlackOfOtherNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		router, set := idleRouter()
		set.Nodes[0].Links[0].slack.Store(int64(time.Second))

		began := time.Now()
		got := awaitEach(sendFrames(router, []NodeFrame{{node: 1, message: &wire.Message{}}}), changesTimeout)
		if waited := time.Since(began); !errors.Is(got[0].err, errLink) || waited != changesTimeout {
			t.Errorf("got %v after %v, want a timeout after %v", got[0].err, waited, changesTimeout)
		}
	})
}
