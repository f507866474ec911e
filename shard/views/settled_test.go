package views

import (
	"slices"
	"testing"

	"tandem/shard"
)

// Rule R119: once any node has applied a new view, too few vouch for the old ones to make a survey.
func TestNoSurveyVouchesForReplacedViews(t *testing.T) {
	for _, nodes := range []int{3, 4, 5} {
		n := newServiceNet(t, nodes, 1)
		n.same()
		n.run(1*sec, nil)
		vouching := func(revision uint64) (count int) {
			for _, at := range n.nodes {
				if shard.Vouches(SettledRevision(&at.service), revision) {
					count++
				}
			}
			return count
		}

		for proposer, at := range n.nodes {
			old := shard.RevisionOf(at.state.Views, &at.state.Topology)
			n.commit(EncodeEntry(EntryCheckpoint, at.member, 0, 0))
			if n.run(100*msec, func() bool { return vouching(old) < nodes }) {
				t.Fatalf("%d nodes: only %d vouch for the current views during a checkpoint", nodes, vouching(old))
			}

			epoch := at.state.Views[proposer].Epoch + 1
			n.propose(proposer, proposer, flip)
			isApplied := func() bool {
				hasIt := func(o *serviceNode) bool { return o.state.Views[proposer].Epoch == epoch }
				return slices.ContainsFunc(n.nodes, hasIt)
			}
			if !n.run(1*sec, isApplied) || 2*vouching(old) >= nodes {
				t.Fatalf("%d nodes: %d vouch for the old views, applied = %t", nodes, vouching(old), isApplied())
			}
			n.same()
		}
	}
}

func TestAStoreOutsideTheClusterVouchesForNothing(t *testing.T) {
	n := newServiceNet(t, 3, 1)
	n.same()
	n.run(1*sec, nil)

	for name, change := range map[string]func(*Service){
		"catching up": func(c *Service) { c.CatchingUp = true },
		"stopped":     func(c *Service) { c.Stopped = true },
		"no member":   func(c *Service) { c.Self++ },
	} {
		c := n.nodes[0].service
		before := SettledRevision(&c)
		if change(&c); before == 0 || SettledRevision(&c) != 0 {
			t.Errorf("%s: got the revision %d, and %d before", name, SettledRevision(&c), before)
		}
	}
}
