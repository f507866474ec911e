package recovery

import (
	"slices"

	"tandem/shard"
	"tandem/shard/views"
)

// Plan describes a recovery that has not been applied yet.
type Plan struct {
	Layout   shard.Layout   // Nodes counts node numbers, including unused ones
	Topology shard.Topology // the last known nodes and placement of shards; zero if the nodes have never changed
	Stores   []Found        // by node: the chosen store; see isMissing
	Unused   []Found        // the stores that were not chosen; they stay on disk
	Pairs    [][2]int       // by shard: its two nodes before the recovery, the preferred leader first
	Winners  []shard.Winner // by shard
	Known    []views.State  // the last cluster state of each store that has one
	Epoch    uint64         // the epoch in which the recovered cluster begins

	Completions map[int]Completion // by shard: the witness's writes to append to the winning replica
}

// MakePlan decides how to recover a cluster from the stores of its directories, at time now in Unix ms. It returns
// shard.ErrRestore if the directories do not belong together.
func MakePlan(all []Found, now int64) (Plan, error) {
	reference, err := referenceStore(all)
	if err != nil {
		return Plan{}, err
	}

	all = excludeLeftOut(all, reference.State.Incarnation)

	p := Plan{Layout: reference.Layout}
	for _, f := range all {
		if hasState(f) && f.State.Incarnation == reference.State.Incarnation && f.Unusable == "" {
			p.Known = append(p.Known, f.State)
		}
	}

	own, unusable, err := partitionStores(all, reference, p.Known)
	if err != nil {
		return Plan{}, err
	}
	p, err = placeShards(p, own)
	if err != nil {
		return Plan{}, err
	}
	p.Topology = reinstate(p, own)

	p.Unused = unusable
	if err := chooseStores(&p, own); err != nil {
		return Plan{}, err
	}

	byNode := coldStores(p.Stores)
	for s, pair := range p.Pairs {
		if p.Topology.Revision == 0 {
			p.Winners = append(p.Winners, shard.PickWinner(p.Layout, s, byNode))
		} else {
			p.Winners = append(p.Winners, shard.PickMovedWinner(pair, s, byNode))
		}
	}

	p.Completions = planCompletions(p)
	p.Epoch, err = shard.RecoveryEpoch(highestNumber(own), now)

	return p, err
}

// chooseStores sets p.Stores to one of the cluster's own stores for each node, and adds the others to p.Unused.
func chooseStores(p *Plan, own []Found) error {
	var usable []Found
	for _, f := range own {
		f.Unusable = whyUnassignable(*p, f)
		if f.Unusable != "" {
			f.Outside = true
			p.Unused = append(p.Unused, f)
			continue
		}
		usable = append(usable, f)
	}

	chosen, err := shard.ChooseStores(p.Layout, coldStores(usable))
	if err != nil {
		return err
	}

	p.Stores = make([]Found, p.Layout.Nodes)
	for i, f := range usable {
		if chosen[f.Node] != i {
			p.Unused = append(p.Unused, f)
			continue
		}
		p.Stores[f.Node] = f
	}

	return nil
}

func coldStores(stores []Found) []shard.ColdStore {
	cold := make([]shard.ColdStore, len(stores))
	for i, f := range stores {
		cold[i] = f.ColdStore
	}

	return cold
}

// highestNumber returns the highest epoch, revision, Raft index or Raft term that any store knows.
func highestNumber(stores []Found) uint64 {
	var highest uint64
	for _, f := range stores {
		highest = max(highest, f.State.Index, f.Term, f.State.Topology.Revision, f.LeftOutIn)
		for _, view := range f.State.Views {
			highest = max(highest, view.Epoch)
		}
		for _, r := range f.Replicas {
			highest = max(highest, r.At.Epoch)
		}
		for _, suffix := range f.Suffixes {
			highest = max(highest, suffix.Marker, suffix.At.Epoch)
		}
	}

	return highest
}

// Incomplete returns the shards of which no complete copy was found.
func Incomplete(p Plan) []int {
	var shards []int
	for s, winner := range p.Winners {
		if winner.Source != shard.FromComplete {
			shards = append(shards, s)
		}
	}

	return shards
}

// Regressed returns the shards that lose writes although their winning replica is complete. Another copy has later
// writes but cannot be used: it is corrupt, its node is not part of the recovered cluster, or it is a witness's suffix
// that is needed and cannot be appended.
func Regressed(p Plan) []int {
	var shards []int
	for s, winner := range p.Winners {
		_, inCopy := laterCopy(p, s)
		suffixes, _ := laterSuffixes(p, ownStores(p), s, recoveredEnd(p, s))
		if (inCopy || len(suffixes) > 0) && winner.Source == shard.FromComplete {
			shards = append(shards, s)
		}
	}

	return shards
}

// laterCopy returns the store with the latest copy of shard s, if that copy is later than the winner's. It considers
// the chosen stores, and the stores of nodes that are not part of the recovered cluster.
func laterCopy(p Plan, s int) (later Found, ok bool) {
	latest := recoveredEnd(p, s)
	for _, f := range slices.Concat(p.Stores, p.Unused) {
		canBeChosen := !isMissing(f) && f.Unusable == "" // otherwise f.Node may not be an index of p.Stores
		chosen := canBeChosen && f.Name == p.Stores[f.Node].Name
		if (chosen || f.Outside) && shard.ComparePositions(f.Replicas[s].At, latest) > 0 {
			latest = f.Replicas[s].At
			later, ok = f, true
		}
	}

	return later, ok
}
