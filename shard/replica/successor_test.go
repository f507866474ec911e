package replica

import (
	"testing"

	"tandem/shard"
)

// The proposal that names a successor may be granted at any time in the epoch, so its suffix must last (rule R121).
func TestSuccessorKeepsItsSuffixThroughARestart(t *testing.T) {
	stored := shard.Suffix{Named: 3, Marker: 2, End: 5}
	named := shard.View{Epoch: 3, Backup: 1, Witness: shard.Witness{Node: 3, Named: 3}}
	renewed := shard.View{Epoch: 3, Backup: 1, Witness: witnessed.Witness}

	for next, wantKept := range map[shard.View]bool{named: true, renewed: false} {
		r, _ := drive(New(Config{Self: 3, Copy: CopyInUse, Suffix: stored}, 0),
			Event{Kind: ViewLearnt, Now: 1, Learnt: &NewView{View: witnessed}})
		if HasUnusedSuffix(&r) {
			t.Fatal("the suffix is given up before the epoch has ended")
		}

		r, _ = drive(r, Event{Kind: ViewLearnt, Now: 2, Learnt: &NewView{View: next}})
		if HasUnusedSuffix(&r) == wantKept || r.Keeping.Suffix.End != stored.End {
			t.Errorf("in the view %+v: got %+v, want the suffix in use: %t", next, r.Keeping, wantKept)
		}
	}
}

// Its disk may have forgotten writes that only the old witness has (rules R94, R121).
func TestRestartedLeaderFillsNoSuccessor(t *testing.T) {
	for inherited, wantAsks := range map[bool]int{false: 1, true: 0} {
		r, _ := drive(replicaAt(0, witnessed, 0), Event{Kind: StreamUp, Node: 3, Stream: 1, Now: 1})
		r.Leading.Inherited, r.Leading.WitnessLateFrom = inherited, 1

		_, effects := drive(r, Event{Kind: SuccessorChosen, Epoch: witnessed.Epoch, Node: 3, Now: 2})
		if got := count(effects, SendAsk); got != wantAsks {
			t.Errorf("restarted %t: got %d requests to the successor, want %d", inherited, got, wantAsks)
		}
	}
}

// A healing copies whole shards, so it must not forestall a successor.
func TestANewReplicaIsNeededOnlyIfNoSuccessorComes(t *testing.T) {
	for name, c := range map[string]struct {
		leading Leading
		filled  int // the node at the end of the leader's stream; 2 is the witness
		now     int64
		needs   bool
	}{
		"the witness keeps up":        {Leading{SuffixPruned: true}, 2, 9 * second, false},
		"a successor may be chosen":   {Leading{WitnessLateFrom: 1}, 2, 3 * second, false},
		"a successor is being filled": {Leading{WitnessLateFrom: 1}, 3, 9 * second, false},
		"none has been found":         {Leading{WitnessLateFrom: 1}, 2, 9 * second, true},
		"the WAL can fill none":       {Leading{WitnessLateFrom: 1, SuffixPruned: true}, 2, second, true},
		"the leader has restarted":    {Leading{WitnessLateFrom: 1, Inherited: true}, 2, 9 * second, false},
	} {
		r := State{View: witnessed, Leading: c.leading, Witness: &WitnessStream{Node: c.filled}}
		if got := NeedsNewReplica(&r, c.now); got != c.needs {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
