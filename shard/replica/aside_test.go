package replica

import (
	"testing"

	"tandem/shard"
)

func TestWorthOfAReplacedLog(t *testing.T) {
	led := shard.Tenure{Since: 3, Former: 1, FormerSince: 2, Unbroken: 1}
	backed := shard.Tenure{Since: 1, FormerSince: 1, Unbroken: 1}
	forked := []shard.Position{{Epoch: 2, LSN: 1}, {Epoch: 3, LSN: 101}}

	for name, c := range map[string]struct {
		tenure shard.Tenure
		last   uint64
		theirs []shard.Position
		want   AsideKind
	}{
		"a former leader has one more write":        {led, 101, forked, Proof},
		"a backup has pending writes":               {backed, 100 + MaxPending, forked, Leftover},
		"a backup has more than those":              {backed, 101 + MaxPending, forked, Proof},
		"a leader never wrote in its epoch":         {shard.Tenure{Since: 4, Former: 1, FormerSince: 3, Unbroken: 1}, 101, forked, Leftover},
		"the loss was accepted":                     {shard.Tenure{Since: 3, Former: 1, FormerSince: 2, Unbroken: 3}, 101, forked, Proof},
		"the leader was salvaged":                   {led, 900, []shard.Position{{Epoch: 2, LSN: 950}}, Proof},
		"the accepted loss took none of its writes": {shard.Tenure{Since: 3, Unbroken: 3}, 100, forked, Uncertain},
		"the protocol records no tenures":           {shard.Tenure{}, 900, forked, Uncertain},
	} {
		r := State{Self: 1, Tenure: c.tenure, Log: Log{Submitted: c.last, History: forked[:1]}}
		if got := asideKindOfReplaced(&r, &Event{LSN: 1000, Snapshot: &SnapshotPart{History: c.theirs}}); got != c.want {
			t.Errorf("%s: got the kind %d, want %d", name, got, c.want)
		}
	}
}

func TestAWitnessThatMissedAnEpochSetsItsSuffixAside(t *testing.T) {
	for name, c := range map[string]struct {
		epoch, unbroken uint64
		kind            AsideKind
	}{
		"its leader may have restarted first": {4, 1, Leftover},
		"a loss was accepted meanwhile":       {4, 3, Uncertain},
	} {
		next := &NewView{View: shard.View{Epoch: c.epoch, Backup: 1, InSync: true}, Tenure: shard.Tenure{Unbroken: c.unbroken}}
		_, effects := drive(New(Config{Self: 2, Suffix: shard.Suffix{Named: 2, Marker: 2, End: 9}}, 0),
			Event{Kind: ViewLearnt, Now: 1, Learnt: next}, Event{Kind: SuffixDropDue, Now: 1},
			Event{Kind: SuffixDropDue, Now: StallFor}) // the leader has not responded
		if got := lastEffect(t, effects, Drop); !got.Aside || got.AsideKind != c.kind {
			t.Errorf("%s: got aside %t and the kind %d", name, got.Aside, got.AsideKind)
		}
	}
}

// A rolling restart must leave no dropped copies, whose making would delay the next naming.
func TestAWitnessThatMissedAnEpochErasesWhatTheLeaderHas(t *testing.T) {
	history := []shard.Position{{Epoch: 2, LSN: 1}}
	next := &NewView{View: shard.View{Epoch: 4, Backup: 1, InSync: true}, Tenure: shard.Tenure{Unbroken: 1}}

	_, effects := drive(New(Config{Self: 2, Suffix: shard.Suffix{Named: 2, Marker: 2, End: 9, History: history}}, 0),
		Event{Kind: StreamUp, Stream: 1}, Event{Kind: ViewLearnt, Now: 1, Learnt: next}, Event{Kind: SuffixDropDue, Now: 1},
		Event{Kind: ServingConfirmed, Epoch: 4, LSN: 9, Now: 2, Until: 3, Snapshot: &SnapshotPart{History: history}})
	if count(effects, Drop) != 1 || lastEffect(t, effects, Drop).Aside {
		t.Errorf("got the effects %+v, want the suffix erased", effects)
	}
}

func TestAnEmptySuffixIsNotSetAside(t *testing.T) {
	next := &NewView{View: shard.View{Epoch: 4, Backup: 1}, Tenure: shard.Tenure{Unbroken: 1}}
	_, effects := drive(New(Config{Self: 2, Suffix: shard.Suffix{Named: 2, Marker: 2, Base: 9, End: 9}}, 0),
		Event{Kind: ViewLearnt, Now: 1, Learnt: next}, Event{Kind: SuffixDropDue})
	if lastEffect(t, effects, Drop).Aside {
		t.Error("it is set aside, so the status would point to a copy without users")
	}
}
