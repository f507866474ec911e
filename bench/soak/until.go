package soak

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"tandem/bench/cluster"
	"tandem/cli/dev"
	"tandem/client/httpapi"
	"tandem/shard"
	"tandem/wire/api"
	"tandem/wire/textapi"
)

// The kinds of step that wait for something. A round fails if it does not happen.
const (
	untilInSync = "until-in-sync" // all shards are in sync
	untilStale  = "until-stale"   // every shard has taken writes for longer than staleAfter
	untilMoving = "until-moving"  // the node sends a replica to its witness, or needs no witness any more
	untilHealed = "until-healed"  // all shards are in sync without the node
	untilShared = "until-shared"  // the node has its share of the replicas
)

const (
	staleAfter = 10 * time.Second // a copy that lacks more than this must be found out
	healAfter  = 5 * time.Second  // the nodes' --heal-after in a story of healing
)

func awaitInSync(d *drill, next step) error {
	return await(d.scene, next.Kind, func() error { return cluster.AwaitSync(d.site.Plan.Addrs, 0) })
}

// awaitStale counts writes rather than time, because a copy does not age while the cluster stalls.
func awaitStale(d *drill, next step) error {
	var goals [shards]int
	for s := range goals {
		goals[s] = int(d.ledger.acknowledged[s].Load()) + int(staleAfter/writePause) + 2
	}

	return await(d.scene, next.Kind, func() error {
		for s, goal := range goals {
			if int(d.ledger.acknowledged[s].Load()) < goal {
				return fmt.Errorf("shard %d takes no writes", s)
			}
		}
		return nil
	})
}

// awaitMoving asks the node itself, because a move may be over before the status shows it.
func awaitMoving(d *drill, next step) error {
	node := slices.Index(d.site.Plan.Names, next.Node)

	return await(d.scene, next.Text(), func() error {
		state, err := dev.QueryJSON[textapi.Copies](d.machines[next.Node].address, "COPIES")
		for s, v := range state.Views {
			if v.Leader != node || v.InSync {
				continue
			}
			learner := shard.LearnerOf(&shard.Topology{Learners: state.Learners}, s)
			if shard.Alone(v) || shard.IsWitness(v, learner) {
				return nil
			}
			err = fmt.Errorf("shard %d still has one replica", s)
		}
		return err
	})
}

func awaitHealed(d *drill, next step) error {
	return await(d.scene, next.Text(), func() error {
		_, o, err := httpapi.Status(d.gateway)
		if n := replicasOn(o, next.Node); n > 0 {
			return fmt.Errorf("the dead node still has %d replicas", n)
		}
		if o.Health == api.HealthOK {
			return fmt.Errorf("%w: the status says HEALTHY beside a dead node", errWrong)
		}
		if slices.ContainsFunc(o.Shards, func(s api.ShardOverview) bool { return !s.InSync }) {
			return errors.New("some shards are not in sync")
		}
		return err
	})
}

func awaitShared(d *drill, next step) error {
	return await(d.scene, next.Text(), func() error {
		_, o, err := httpapi.Status(d.gateway)
		if err != nil {
			return err
		}
		if n := replicasOn(o, next.Node); n < 2*(shards/d.story.nodes) {
			return fmt.Errorf("it has only %d replicas", n)
		}
		return nil
	})
}

func replicasOn(o api.Overview, node string) (n int) {
	for _, s := range o.Shards {
		if s.Leader == node || s.Backup == node {
			n++
		}
	}
	return n
}
