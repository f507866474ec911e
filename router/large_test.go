package router

import (
	"errors"
	"math"
	"strings"
	"testing"

	"tandem/shard"
	"tandem/wire"
	"tandem/wire/api"
)

func TestAWriteThatWasMeasuredFitsWithAllThatALinkAdds(t *testing.T) {
	w, _ := pendingWrite(0)
	op := &w.Operations[0]
	tags := api.TagList{Kind: shard.OneOf}
	for range api.MaxTags {
		tags.Tags = append(tags.Tags, api.EntityTag{Position: shard.Position{Epoch: math.MaxUint64, LSN: math.MaxUint64}})
	}
	op.Conditions = api.Preconditions{IfMatch: tags, IfNoneMatch: tags}
	op.Message.Record.Name = strings.Repeat("n", 1000)
	measureRequest(w, op)

	out := outgoing{pending: map[uint64]request{}, scratch: &wire.Message{}, lastID: math.MaxUint64 - 1}
	r := request{message: op.request, conditions: &op.Conditions,
		attempt: attempt{period: shard.Period{Earliest: math.MaxInt64, Deadline: math.MaxInt64}}}
	sent := len(wire.NewCodec().AppendFrame(nil, addPending(&out, &r, &session{}, 0))) - wire.HeadSize
	if op.size < sent || op.size > sent+32 {
		t.Errorf("measured %d bytes, but sent %d", op.size, sent)
	}
}

func TestABadQueryIsFinal(t *testing.T) {
	link := testLink()
	router := &Router{Views: NewViews(ViewSet{Nodes: []Node{{Links: []*Link{link}}}})}
	list := &wire.Message{Kind: wire.List, After: make([]byte, wire.MaxRequest)}

	sent := sendFrames(router, []NodeFrame{{message: list}})
	out := outgoing{pending: map[uint64]request{}, scratch: &wire.Message{}}
	if frames := encodeRequests(nil, link, &session{codec: wire.NewCodec()}, &out, new(<-link.requests)); len(frames) > 0 {
		t.Fatal("a large list was sent")
	}
	if got := <-sent.replies; !errors.Is(got.err, wire.ErrTooLarge) || !IsFinal(got.err) {
		t.Errorf("a large list: got %v, want a final error that names the limit", got.err)
	}

	sent.replies <- reply{message: &wire.Message{Kind: wire.Error, Code: wire.BadRequest}}
	if _, _, err := awaitAll(router, sent, math.MaxInt64, nil); !IsFinal(err) {
		t.Errorf("a node's rejection: got %v, want a final error", err)
	}
}
