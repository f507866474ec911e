package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/rig"
	"tandem/cli/dev"
	"tandem/wire/textapi"
)

// The values of Trial.Role.
const (
	raftLeader   = "the Raft leader"
	raftFollower = "a Raft follower"
)

// EventCure is the kind of the event that ends a sickness. Its text describes the trial.
const EventCure = "cure"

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
		case KindNone, trialKill, trialTerm, trialPause, trialCut, trialOneWay, trialGateway:
			t.Lasts += lastsUnder
			t.Role = []string{raftLeader, raftFollower}[planned[t.Kind]%2]
			planned[t.Kind]++
		case trialAll, KindHalfway:
		default: // the others replace the disks' rule, or may rightly leave a shard on one disk
			return nil, fmt.Errorf("%w: --under combines with --kinds none, kill, term, pause, cut, oneway, gateway, "+
				"halfway and all, found %s", rig.ErrSettings, t.Kind)
		}
	}

	return trials, nil
}

// findRole returns the node that now has the Role of a trial, and one that has the other role. As a follower, it
// prefers the planned node.
func findRole(t Trial, at cluster.Site) (holder, other string, err error) {
	names := at.Plan.Names

	for deadline := time.Now().Add(at.Limit); time.Now().Before(deadline); time.Sleep(dev.PollInterval) {
		for i, addr := range at.Plan.Addrs {
			status, err := dev.QueryStatus(addr)
			if err != nil || textapi.RaftLeader(&status) != names[i] {
				continue
			}

			follower := t.Node
			if follower == names[i] {
				follower = names[(i+1)%len(names)]
			}
			if t.Role == raftLeader {
				return names[i], follower, nil
			}
			return follower, names[i], nil
		}
	}

	return "", "", fmt.Errorf("%w: %s of %s: Raft has had no leader for %v", cluster.ErrFault, t.Kind, t.Role, at.Limit)
}

// SickKinds are the kinds of trial that runSickTrial accepts. A partition would interfere with a flapping network.
var SickKinds = []string{KindNone, trialKill, trialTerm, trialPause}

// runSickTrial keeps one node under a condition while the trial's fault hits another. Its last event is the cure, which
// lasts until the cluster is in sync.
func runSickTrial(r trialRun, sickness cluster.Condition) error {
	well, sick, err := findRole(r.trial, r.site)
	if err != nil {
		return err
	}
	r.trial.Node = well
	role := map[string]string{raftLeader: raftFollower, raftFollower: raftLeader}[r.trial.Role]
	r.trial.Role = fmt.Sprintf("beside the sick %s, at first %s", sick, role)

	during, cure := context.WithCancel(r.ctx)
	var condition errgroup.Group
	condition.Go(func() error { return cluster.Impose(during, r.site, []string{sick}, sickness) })

	_ = rig.Sleep(r.ctx, r.trial.Quiet)
	err = injectAndUndo(r)
	cure()
	if err = errors.Join(err, condition.Wait()); err != nil {
		return err
	}

	cured := time.Since(r.begin)
	ready, err := awaitStage(r.ctx, stage{InSync: true}, r.site)
	if ready {
		r.events <- load.Event{Kind: EventCure, Text: r.trial.Kind + " " + r.trial.Role, Heal: true, At: cured,
			Took: time.Since(r.begin) - cured}
	}
	return err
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
	Sick      bool        // each trial instead chooses one node for the condition
	Alone     *[]Sighting // gets the sightings, in no order; a view may appear once for each node
}

// beginUnder imposes a condition, and watches the views, until end is called.
func beginUnder(ctx context.Context, u Under, at cluster.Site, begin time.Time) (end func() error) {
	during, stop := context.WithCancel(ctx)
	var condition errgroup.Group
	if !u.Sick {
		condition.Go(func() error { return cluster.Impose(during, at, u.Names, u.Condition) })
	}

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
