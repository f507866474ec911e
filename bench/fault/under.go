package fault

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"tandem/bench/cluster"
	"tandem/bench/rig"
	"tandem/internal/dev"
	"tandem/wire/textapi"
)

// The values of Trial.Role.
const (
	raftLeader   = "the Raft leader"
	raftFollower = "a Raft follower"
)

// Under a condition, a trial first runs for this much longer without its fault, and then the fault lasts this much
// longer. It outlasts a gateway's deadline, so that the node's return cannot hide a failover that never happened.
const (
	quietUnder = 3500 * time.Millisecond
	lastsUnder = 6 * time.Second
)

// viewInterval is the pause between two looks at a node's views. A shard stays on one disk until its backup is
// readmitted, which takes longer under every condition.
const viewInterval = 200 * time.Millisecond

// PlanUnder adapts trials to a condition. Each gets a round of its own, so that the condition begins abruptly and its
// failures are counted separately. The faults of a kind hit the Raft leader and a follower in turn.
func PlanUnder(trials []Trial) ([]Trial, error) {
	trials = slices.Clone(trials)
	planned := map[string]int{}

	for i := range trials {
		t := &trials[i]
		t.EndRound = true
		t.Quiet += quietUnder

		switch t.Kind {
		case trialKill, trialTerm, trialPause, trialCut, trialOneWay, trialGateway:
			t.Lasts += lastsUnder
			t.Role = []string{raftLeader, raftFollower}[planned[t.Kind]%2]
			planned[t.Kind]++
		case trialAll, KindHalfway:
		default: // the others replace the disks' rule, or may rightly leave a shard on one disk
			return nil, fmt.Errorf("%w: --under combines with --kinds kill, term, pause, cut, oneway, gateway, halfway "+
				"and all, found %s", rig.ErrSettings, t.Kind)
		}
	}

	return trials, nil
}

// findRole returns the node that now has the Role of a trial. As a follower, it prefers the planned node.
func findRole(t Trial, at cluster.Site) (string, error) {
	names := at.Plan.Names

	for deadline := time.Now().Add(at.Limit); time.Now().Before(deadline); time.Sleep(dev.PollInterval) {
		for i, addr := range at.Plan.Addrs {
			status, err := dev.QueryStatus(addr)
			switch {
			case err != nil || textapi.RaftLeader(&status) != names[i]:
			case t.Role == raftLeader:
				return names[i], nil
			case t.Node == names[i]:
				return names[(i+1)%len(names)], nil
			default:
				return t.Node, nil
			}
		}
	}

	return "", fmt.Errorf("%w: %s of %s: Raft has had no leader for %v", cluster.ErrFault, t.Kind, t.Role, at.Limit)
}

// Sighting is a view in which a shard's writes went to one disk, and the time into the run at which a node reported it.
type Sighting struct {
	At   time.Duration
	View cluster.View
}

// Under keeps the named nodes under a condition during a script's trials. The zero value does nothing.
type Under struct {
	Condition cluster.Condition
	Names     []string
	Alone     *[]Sighting // gets the sightings, in no order; a view may appear once for each node
}

// beginUnder imposes a condition, and watches the views, until end is called.
func beginUnder(ctx context.Context, u Under, at cluster.Site, begin time.Time) (end func() error) {
	during, stop := context.WithCancel(ctx)
	var condition errgroup.Group
	condition.Go(func() error { return cluster.Impose(during, at, u.Names, u.Condition) })

	// Each node has a watcher of its own, because a query of a paused node blocks.
	seen := make([][]Sighting, len(at.Plan.Addrs))
	var watchers sync.WaitGroup
	for i, addr := range at.Plan.Addrs {
		watchers.Go(func() { seen[i] = watchViews(during, addr, begin) })
	}

	return func() error {
		stop()
		watchers.Wait()
		*u.Alone = slices.Concat(seen...)

		return condition.Wait()
	}
}

func watchViews(ctx context.Context, addr string, begin time.Time) (seen []Sighting) {
	known := map[cluster.View]bool{}
	for rig.Sleep(ctx, viewInterval) == nil {
		views, _ := cluster.AskViews(addr) // while this node is down, the others report the views
		for _, v := range views {
			if v.Alone() && v.Epoch > 0 && !known[v] {
				known[v] = true
				seen = append(seen, Sighting{time.Since(begin), v})
			}
		}
	}
	return seen
}
