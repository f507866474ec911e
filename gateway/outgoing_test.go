package main

import (
	"bufio"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"tandem/shard"
	"tandem/shard/admit"
	"tandem/wire"
	"tandem/wire/proc"
)

// A busy gateway holds requests until the node answers, and no longer than holdFor; another one holds none.
func TestRequestsAreHeldWhileTheGatewayIsBusy(t *testing.T) {
	for _, c := range []struct {
		active        int
		answers, want time.Duration // when the first request is answered, and the second one sent
	}{{holdFrom - 1, 2 * holdFor, 0}, {holdFrom, holdFor / 2, holdFor / 2}, {holdFrom, 2 * holdFor, holdFor}} {
		synctest.Test(t, func(t *testing.T) {
			ours, theirs := net.Pipe()
			defer theirs.Close()
			link, gate, in := newLink(), make(chan admit.Gate, 1), bufio.NewReader(theirs)
			gate <- admit.Gate{InFlight: c.active}
			go serveLink(linkRound{link: link, gate: gate,
				session: session{raw: ours, codec: wire.NewCodec(), in: bufio.NewReader(ours)}})
			r, began := request{message: &wire.Message{Kind: wire.Get}, reply: make(chan reply, 2)}, time.Now()
			link.In <- r
			answer := wire.NewCodec().AppendFrame(nil, &wire.Message{Kind: wire.Outcome, ID: readOne(t, in).ID})
			time.AfterFunc(c.answers, func() { _, _ = theirs.Write(answer) })
			link.In <- r
			if readOne(t, in); time.Since(began) != c.want {
				t.Errorf("%+v: sent after %v", c, time.Since(began))
			}
		})
	}
}

// A connection's next request is not given the answer to a try that the one before has left pending.
func TestALateAnswerReachesNoLaterRequest(t *testing.T) {
	link, c := newLink(), &call{workspace: &workspace{}}
	w := &wiring{Config: config{Deadline: ample, Try: time.Millisecond, SlowRequest: ample, Links: 1},
		Views: make(chan viewSet, 1), Links: [][]*linkHandle{{link}, {link}}, Members: make([]member, 2), Metrics: newMetrics()}
	w.Gate = newGate(w.Config, 2)
	w.Views <- viewSet{Views: []shard.View{{Leader: 0, Backup: 1}}}
	go func() {
		give := func(r request, id string) {
			r.reply <- reply{message: &wire.Message{Kind: wire.Outcome, Record: wire.Record{ID: id}}, try: r.try, to: r.to}
		}
		first := <-link.In
		give(<-link.In, "a")
		next := <-link.In
		give(first, "a")
		give(next, "b")
	}()
	for _, id := range []string{"a", "b"} {
		got := askLeaders(w, waveOfOne(c, &wire.Message{Kind: wire.Get}, preconditions{}), proc.Clock())[0].outcome
		if got.err != nil || got.message.Record.ID != id {
			t.Errorf("for %s: %+v, %v", id, got.message, got.err)
		}
	}
}
