package replica

import (
	"testing"

	"tandem/shard"
)

func TestASuffixIsSetAsideUnlessItsShardIsInSync(t *testing.T) {
	learn := func(v shard.View) Event {
		return Event{Kind: ViewLearnt, Now: 1, Learnt: &NewView{View: v}}
	}

	for _, inSync := range []bool{false, true} {
		_, effects := drive(New(Config{Self: 2, Suffix: shard.Suffix{Named: 2, End: 9}}, 0), Event{Kind: StreamUp, Stream: 1},
			learn(shard.View{Epoch: 2, Backup: 1, Witness: shard.Witness{Node: 2, Named: 2}}),
			learn(shard.View{Epoch: 3, Backup: 1, InSync: inSync}), Event{Kind: SuffixDropDue})
		last := effects[len(effects)-1] // in sync, the leader's response decides
		asks, setsAside := last.Kind == SendServingQuery, last.Kind == Drop && last.Aside
		if asks != inSync || setsAside == inSync {
			t.Errorf("in sync %t: got effects %+v", inSync, effects)
		}
	}
}

// The leader may have lost its own data since it asked.
func TestCorruptCopyGoesOnlyOnARecentRequest(t *testing.T) {
	for age, goes := range map[int64]bool{AskEvery - 1: true, AskEvery: false} {
		var r State
		r.Known, r.Self = true, 1
		r.View = shard.View{Epoch: 2, Leader: 0, Backup: 1}
		r.Damage = Damage{Reason: "corrupt", Epoch: 1}
		r.PositionRequests = PositionRequests{Newest: PositionRequest{Epoch: 2}, ArrivedAt: 1}
		r.Stream.Number = 1

		out := dropCorruptCopy(&r, &Event{Now: 1 + age}, nil)
		if dropped := len(out) > 0 && out[0].Kind == Drop; dropped != goes {
			t.Errorf("%d ns after the request: got dropped = %t, want %t", age, dropped, goes)
		}
	}
}
