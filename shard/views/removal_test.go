package views

import (
	"testing"

	"tandem/shard"
)

// A node that has died cannot withdraw its consent (rule R110).
func TestConsentExpires(t *testing.T) {
	c := Service{peers: []peer{1: {consent: Consent{Index: 7}}}}
	c.Timing = DefaultTiming
	c.State = State{Index: 7, Version: shard.NewestVersion, Speaks: make([]uint64, 2)}

	for now, want := range map[int64]bool{c.Timing.Absent - 1: true, c.Timing.Absent: false} {
		if got := consents(&c, 1, now); got != want {
			t.Errorf("after %d ns: got consent = %t, want %t", now, got, want)
		}
	}
}

// Rule R76.
func TestAVoterThatTheMajorityNeedsIsNotRemoved(t *testing.T) {
	n, lead := newNetOfVersion(t, 3, 1, shard.NewestVersion)
	c := n.nodes[lead].service
	if !mayChangeConf(&c, n.now) {
		t.Fatal("the leader may change no membership")
	}

	if c = proposeRemoval(c, c.Self, n.now); c.Raft.BasicStatus().LeadTransferee != 0 {
		t.Error("one of three voters hands over in order to be removed")
	}
}
