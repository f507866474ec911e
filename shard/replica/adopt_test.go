package replica

import (
	"testing"

	"tandem/shard"
)

func TestARestartedLeaderNeverCutsTheSuffix(t *testing.T) {
	history := []shard.Position{{Epoch: 1, LSN: 1}}
	learn := func(epoch uint64) Event {
		v := shard.View{Epoch: epoch, Backup: 1, Witness: shard.Witness{Node: 2, Named: 2}}
		return Event{Kind: ViewLearnt, Now: 1, Learnt: &NewView{View: v, Restarted: epoch == 2}}
	}

	for _, last := range []uint64{7, 6} {
		r, effects := drive(New(Config{LSN: last, History: history}, 0),
			Event{Kind: StreamUp, Node: 1, Stream: 1}, Event{Kind: StreamUp, Node: 2, Stream: 2}, learn(2), learn(3),
			Event{Kind: PeerPosition, Now: 1, Node: 2, Stream: 2, Epoch: 3, LSN: 8})
		if count(effects, SendAsk) != 1 || count(effects, SendFetch) != 1 || count(effects, SendToWitness) > 0 {
			t.Fatalf("got the effects %+v, want only the witness asked, and then a fetch", effects)
		}

		r, effects = drive(r, Event{Kind: SuffixCame, Now: 1, Node: 2, Stream: 2, Epoch: 3,
			Suffix: &shard.Suffix{Named: 2, Base: 7, End: 8, History: history}, Entries: []shard.Entry{{Epoch: 1, LSN: 8, ID: "a"}}})
		if last == 7 && (r.Log.Submitted != 8 || lastEffect(t, effects, SendToWitness).LSN != 8) {
			t.Errorf("a log that reaches the base: got the effects %+v, want the write adopted", effects)
		}
		if last == 6 && (count(effects, MarkCorrupt) != 1 || count(effects, SendToWitness) > 0) {
			t.Errorf("a log that ends before the base: got the effects %+v, want it marked as corrupt", effects)
		}
	}
}
