package router

import (
	"bufio"
	"strings"
	"testing"
	"time"

	"tandem/shard"
	"tandem/wire"
)

// bulkWave returns a batch of n large writes that began at 0, and the link of their leader.
func bulkWave(n int) (*Router, *Wave, *pass, *Link) {
	_, p := pendingWrite(1)
	link := testLink()
	p.views.Nodes[0].Links = []*Link{link}

	w := NextWave(nil, n)
	for i := range w.Operations {
		op := &w.Operations[i]
		op.Message = wire.Message{Kind: wire.Write, Op: shard.Create, Record: shard.Record{Name: strings.Repeat("n", 16<<10)}}
		startOperation(w, op, 0, p)
		measureRequest(w, op)
	}

	return &Router{Config: patientConfig()}, w, p, link
}

func TestBulkWritesWaitForRoomWithoutAnAttempt(t *testing.T) {
	router, w, p, link := bulkWave(3)
	for i := range w.Operations {
		sendAttempt(router, w, i, p)
	}
	third := &w.Operations[2]
	if len(link.requests) != 2 || third.sent != 0 || third.retry.waiting {
		t.Fatalf("sent %d writes, with %d attempts of the third; want two, and the third to pause", len(link.requests), third.sent)
	}

	first := <-link.requests
	deliverResponses(link, &outgoing{pending: map[uint64]request{0: first}}, []*wire.Message{{Kind: wire.Error}}, &session{})
	p.now = int64(time.Second)
	sendAttempt(router, w, 2, p)
	if third.sent != 1 || third.open[0].startBy <= p.now {
		t.Errorf("after a response: got the attempts %+v, want one whose time begins now", third.open)
	}
}

func TestAYoungerWriteLeavesTheRoomToAnOlderOne(t *testing.T) {
	f := &testLink().flow
	takeRoom(f, firstWindow, 0, 0)
	if _, ok := takeRoom(f, 1, 1, 10); ok {
		t.Fatal("a full window had room")
	}
	f.load.Store(0)

	if _, ok := takeRoom(f, 1, 2, 11); ok {
		t.Error("the younger write went first")
	}
	if _, ok := takeRoom(f, 1, 2, int64(time.Second)); !ok {
		t.Error("the younger write still waits for one that has left")
	}
}

func TestAHungShardDoesNotKeepTheWindow(t *testing.T) {
	f := &testLink().flow
	taken, _ := takeRoom(f, firstWindow, 0, 0)
	pending := map[uint64]request{1: {room: taken}}

	for _, c := range []struct{ now, want int64 }{{int64(maxTransit), firstWindow}, {int64(maxTransit) + 1, 0}} {
		if freeStuckRoom(f, pending, c.now); f.load.Load() != c.want || pending[1].room.bytes != c.want {
			t.Errorf("at %d: got a load of %d and %+v, want %d", c.now, f.load.Load(), pending[1].room, c.want)
		}
	}
}

func TestABrokenConnectionFreesItsWindow(t *testing.T) {
	link := testLink()
	link.tick = time.Hour // no heartbeat
	theirs, ended := connectLink(t, link, 0)
	taken, _ := takeRoom(&link.flow, firstWindow, 0, 0)
	enqueue(link, request{message: &wire.Message{Kind: wire.Get}, reply: make(chan reply, 1), room: taken})

	readOne(t, bufio.NewReader(theirs))
	theirs.Close()
	if <-ended; link.flow.load.Load() != 0 {
		t.Errorf("got a load of %d, want none", link.flow.load.Load())
	}
}

func TestOnlyTheNetworkShrinksAWindow(t *testing.T) {
	const ms, window = time.Millisecond, 64 << 10
	for name, c := range map[string]struct {
		took, quickest time.Duration
		times          []uint64
		want           int64
	}{
		"a fast network":          {took: ms, want: 2 * window},
		"a slow network":          {took: 400 * ms, want: window / 4},
		"a slow way to a backup":  {took: 400 * ms, times: []uint64{0, 0, 399_000, 0}, want: window / 4},
		"a stall":                 {took: time.Minute, want: minWindow},
		"slow disks":              {took: 900 * ms, times: []uint64{0, 0, 600_000, 300_000}, want: 2 * window},
		"a queue at the leader":   {took: 400 * ms, times: []uint64{399_000, 0, 0, 0}, want: 2 * window},
		"a long but wide network": {took: 400 * ms, quickest: 200 * ms, want: 2 * window},
	} {
		inNetwork := networkTime(c.took, &wire.Message{Times: c.times})
		if got := nextWindow(window, window, inNetwork, c.quickest); got != c.want {
			t.Errorf("%s: got %d bytes, want %d", name, got, c.want)
		}
	}
}

func TestProgressRestartsATimeoutButNotADeadline(t *testing.T) {
	const moved, due = int64(40 * time.Millisecond), int64(51 * time.Millisecond)
	for name, c := range map[string]struct {
		isSmall          bool
		moved, confirmed int64
		want             failure
	}{
		"no progress":                 {want: timedOut},
		"progress":                    {moved: moved, want: none},
		"on its way to the backup":    {moved: moved, confirmed: 2, want: none},
		"a small write behind others": {isSmall: true, moved: moved, want: none},
		"a small write that was read": {isSmall: true, moved: moved, confirmed: 2, want: timedOut},
	} {
		router, w, p, link := bulkWave(1)
		op := &w.Operations[0]
		if c.isSmall {
			op.size = 100
		}
		sendAttempt(router, w, 0, p)
		sent := op.open[0]
		link.flow.moved.Store(c.moved)
		link.confirmed.Store(c.confirmed)

		p.now = due
		if got := checkTimeout(op, p); got != c.want || op.open[0] != sent {
			t.Errorf("%s: got %q with %+v, want %q with %+v", name, got, op.open[0], c.want, sent)
		}
		p.now = op.retry.due
		if got := checkTimeout(op, p); got != timedOut {
			t.Errorf("%s: got %q after the progress has ended, want a timeout", name, got)
		}
	}
}

func TestSlowBulkWritesGiveOnlyBulkWritesLonger(t *testing.T) {
	for size, want := range map[int]time.Duration{bulkBytes: time.Second, bulkBytes - 1: 50 * time.Millisecond} {
		router, w, p, link := bulkWave(1)
		link.flow.slack.Store(int64(time.Second))
		w.Operations[0].size = size
		sendAttempt(router, w, 0, p)

		if got := time.Duration(w.Operations[0].open[0].startBy - p.now); got != want-attemptMargin {
			t.Errorf("%d bytes: got %v to start, want %v", size, got, want-attemptMargin)
		}
	}
}

// A batch of costly lines keeps the window full for seconds, and others must not wait for its end.
func TestOtherCallersPassABatchThatWaitsForRoom(t *testing.T) {
	router, batch, p, link := bulkWave(4)
	for i := range batch.Operations {
		sendAttempt(router, batch, i, p)
	}

	_, small, _, _ := bulkWave(2)
	small.size = 0
	for i := range small.Operations {
		small.Operations[i].Message.Record.Name = "n"
		measureRequest(small, &small.Operations[i])
	}
	sendAttempt(router, small, 0, p)
	if small.Operations[0].sent != 1 {
		t.Error("a small batch waits for room")
	}

	_, single, _, _ := bulkWave(1)
	single.began = batch.began + int64(time.Second)
	sendAttempt(router, single, 0, p)
	link.flow.load.Store(0)
	sendAttempt(router, batch, 2, p)
	sendAttempt(router, single, 0, p)
	if single.Operations[0].sent != 1 || batch.Operations[2].sent != 0 {
		t.Error("the batch has taken the room that a later, single write was waiting for")
	}
}
