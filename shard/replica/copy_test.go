package replica

import (
	"testing"

	"tandem/shard"
)

func TestASuffixIsSetAsideUnlessItsShardIsInSync(t *testing.T) {
	learn := func(v shard.View) Event {
		return Event{Kind: ViewLearnt, Now: 1, Features: Features{Recovery: true}, Learnt: &NewView{View: v}}
	}

	for _, inSync := range []bool{false, true} {
		_, effects := drive(New(Config{Self: 2, Suffix: shard.Suffix{Named: 2, End: 9}}, 0), Event{Kind: StreamUp, Stream: 1},
			learn(shard.View{Epoch: 2, Backup: 1, Witness: shard.Witness{Node: 2, Named: 2}}),
			learn(shard.View{Epoch: 3, Backup: 1, InSync: inSync}), Event{Kind: SuffixDropDue})
		if count(effects, Drop) != 1 || effects[len(effects)-1].Aside == inSync {
			t.Errorf("in sync %t: got effects %+v", inSync, effects)
		}
	}
}
