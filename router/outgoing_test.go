package router

import (
	"bufio"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/api"
)

// A busy gateway delays sending further requests until the node responds, for at most maxHold. An idle gateway sends
// them immediately.
func TestRequestsAreHeldWhileTheGatewayIsBusy(t *testing.T) {
	for _, c := range []struct {
		active int
		// responds is when the first request gets its response; want is when the second is sent
		responds, want time.Duration
	}{{BusyFrom - 1, 2 * maxHold, 0}, {BusyFrom, maxHold / 2, maxHold / 2}, {BusyFrom, 2 * maxHold, maxHold}} {
		synctest.Test(t, func(t *testing.T) {
			ours, theirs := net.Pipe()
			defer theirs.Close()
			link, in := testLink(), bufio.NewReader(theirs)
			go serveConn(link, ours, 0, c.active)
			r, began := request{message: &wire.Message{Kind: wire.Get}, reply: make(chan reply, 2)}, time.Now()
			link.requests <- r
			response := wire.NewCodec().AppendFrame(nil, &wire.Message{Kind: wire.Outcome, ID: readOne(t, in).ID})
			time.AfterFunc(c.responds, func() { _, _ = theirs.Write(response) })
			link.requests <- r
			if readOne(t, in); time.Since(began) != c.want {
				t.Errorf("%+v: the second request was sent after %v, want %v", c, time.Since(began), c.want)
			}
		})
	}
}

// A client connection reuses its Wave for the next request, which must not receive a late response to the previous one.
func TestLateResponseDoesNotReachNextRequest(t *testing.T) {
	link := testLink()
	var last *Wave
	w := &Router{Config: Config{Deadline: ample, Try: time.Millisecond, SlowRequest: ample, Links: 1},
		Views: NewViews(ViewSet{Views: []shard.View{{Leader: 0, Backup: 1}},
			Nodes: []Node{{Links: []*Link{link}}, {Links: []*Link{link}}}}),
		gate: gateWith(0), metrics: NoMetrics()}
	give := func(r request, id string) {
		r.reply <- reply{message: &wire.Message{Kind: wire.Outcome, Record: shard.Record{ID: id}}, attempt: r.attempt, to: r.to}
	}
	unanswered := make(chan request, 1)
	respond := map[string]func(){
		"a": func() {
			unanswered <- <-link.requests
			give(<-link.requests, "a")
		},
		"b": func() {
			next := <-link.requests
			give(<-unanswered, "a")
			give(next, "b")
		},
	}

	for _, id := range []string{"a", "b"} {
		for len(link.requests) > 0 {
			<-link.requests // a slow machine causes further attempts
		}
		go respond[id]()

		last = NextWave(last, 1)
		last.Operations[0].Message = wire.Message{Kind: wire.Get}
		got := Do(w, last, host.Clock())[0].Outcome
		if got.Err != nil {
			t.Fatalf("get %s: %v", id, got.Err)
		}
		if got.Message.Record.ID != id {
			t.Errorf("got the user %s, want %s", got.Message.Record.ID, id)
		}
	}
}

func TestEachClusterIsSentOnlyItsOwnTags(t *testing.T) {
	list, err := api.ParseTags(`"1-2", "3-4-0123abcd", "5-6-ffffffff"`, false)
	if err != nil {
		t.Fatal(err)
	}

	for suffix, want := range map[string][]shard.Position{
		"": {{Epoch: 1, LSN: 2}}, "-0123abcd": {{Epoch: 3, LSN: 4}}, "-00000000": nil,
	} {
		if got := wireCondition(list, suffix); got.Kind != shard.OneOf || !slices.Equal(got.Versions, want) {
			t.Errorf("suffix %q: got %v, want %v", suffix, got, want)
		}
	}
}

// A hung backup's connection can stay open for longer than a failover may take.
func TestLeavingALostBackupNeedsNoRetryBudget(t *testing.T) {
	leader, backup := testLink(), testLink()
	gate := gateWith(0)
	gate.AllowRetry = func() bool { return false }
	router := &Router{Config: Config{Deadline: ample, Try: time.Millisecond, SlowRequest: ample, Links: 1}, gate: gate,
		metrics: NoMetrics(), Views: NewViews(ViewSet{Views: []shard.View{{Leader: 0, Backup: 1}},
			Nodes: []Node{{Links: []*Link{leader}}, {Links: []*Link{backup}}}})}

	go func() {
		first := <-leader.requests
		failRequest(leader, &first, errLink)
		second := <-leader.requests
		second.reply <- reply{message: &wire.Message{Kind: wire.Outcome}, attempt: second.attempt, to: second.to}
	}()

	if outcome := Do(router, NextWave(nil, 1), host.Clock())[0].Outcome; outcome.Err != nil {
		t.Errorf("got %v, want success", outcome.Err)
	}
	if got := len(backup.requests); got != 1 {
		t.Errorf("got %d attempts at the backup, want 1", got)
	}
}
