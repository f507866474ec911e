package router

import (
	"bufio"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"tandem/gateway/admission"
	"tandem/gateway/api"
	"tandem/gateway/metrics"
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
			link, gate, in := newLink(), &admission.Gate{State: make(chan admit.Gate, 1)}, bufio.NewReader(theirs)
			gate.State <- admit.Gate{InFlight: c.active}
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
	link := newLink()
	var last *Wave
	w := &Router{Config: Config{Deadline: ample, Try: time.Millisecond, SlowRequest: ample, Links: 1},
		Views: make(chan ViewSet, 1), Links: [][]*Link{{link}, {link}}, Members: make([]proc.Member, 2), metrics: metrics.New()}
	w.gate = admission.NewGate(admission.Config{Nodes: 2, Deadline: ample}, w.metrics)
	w.Views <- ViewSet{Views: []shard.View{{Leader: 0, Backup: 1}}}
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
		last = NextWave(last, 1)
		last.Operations[0].Message = wire.Message{Kind: wire.Get}
		got := Do(w, last, proc.Clock())[0].Outcome
		if got.Err != nil || got.Message.Record.ID != id {
			t.Errorf("for %s: %+v, %v", id, got.Message, got.Err)
		}
	}
}

func TestEachClusterIsSentOnlyItsOwnTags(t *testing.T) {
	list, err := api.ParseTags(`"1-2", "3-4-0123abcd", "5-6-ffffffff"`, false)
	if err != nil {
		t.Fatal(err)
	}

	for suffix, want := range map[string][]wire.LogPosition{
		"": {{Epoch: 1, LSN: 2}}, "-0123abcd": {{Epoch: 3, LSN: 4}}, "-00000000": nil,
	} {
		if got := wireCondition(list, suffix); got.Kind != uint8(shard.OneOf) || !slices.Equal(got.Versions, want) {
			t.Errorf("suffix %q: %v, want %v", suffix, got, want)
		}
	}
}
