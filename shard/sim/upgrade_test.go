package sim

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"

	"tandem/shard"
	"tandem/shard/views"
)

// nextVersion is the protocol version to which the option upgrade leads. It is fictional whenever this build has no
// version that the last release lacks.
const nextVersion = shard.OldestVersion + 1

// entryRenew is an entry kind of nextVersion that exists only in the simulator. It increments a shard's
// epoch if the epoch still has the given value, and the shard has no learner, which belongs to one epoch (rule R34).
const entryRenew = 50

func applyRenew(b views.State, numbers []uint64) (views.State, error) {
	if len(numbers) != 2 || numbers[0] >= uint64(len(b.Views)) {
		return b, views.ErrState
	}
	if v := b.Views[numbers[0]]; v.Epoch == numbers[1] && shard.LearnerOf(&b.Topology, int(numbers[0])) == shard.NoNode {
		v.Epoch++
		b.Views = slices.Clone(b.Views)
		b.Views[numbers[0]] = v
	}
	return b, nil
}

// planVersions chooses the runs that upgrade their nodes, and those that begin with a migration. Both restart nodes,
// which a run with a single fault or a script does not allow for.
func planVersions(o options, seed uint64, p plan) plan {
	ordinary := !p.single && p.script == "" && p.command == "" && p.outage == 0 && !p.diverges
	p.upgrades = ordinary && o.has(upgrade)

	rng := rand.New(rand.NewPCG(seed, 97))
	if ordinary && !o.has(upgrade) && !p.unequal && rng.IntN(12) == 0 {
		p.migratesFrom = views.InitialVersion + rng.Uint64N(shard.OldestVersion-views.InitialVersion)
	}

	return p
}

// firstBinary returns the highest protocol version that the nodes' binaries support when the run begins.
func (w *simWorld) firstBinary() uint64 {
	if w.options.has(upgrade) {
		return shard.OldestVersion
	}

	return shard.NewestVersion
}

// load creates a node's view service for the binary that the node now runs. If that binary is too old, it is upgraded,
// as an operator would do.
func (w *simWorld) load(n *simNode) {
	if w.plan.upgrades && w.chance(60) && !w.loadEnded {
		n.maxVersion = shard.OldestVersion + min(uint64(w.rng.IntN(4)), 1)
	}

	timing := views.DefaultTiming
	if w.plan.movable {
		timing.Gone, timing.Stalled = goneAfter, goneAfter
	}
	if !w.options.has(unattended) { // the other runs are too short for the default
		timing.CheckpointEvery = 400 * ms
	}
	timing.RaiseAfter = max(w.plan.raise, ms)
	for {
		p := views.Process{Member: n.member, Start: n.start, Former: n.former, Least: shard.OldestVersion,
			Most: n.maxVersion, Migrated: w.plan.migratesFrom > 0, Rules: maps.Clone(views.EntryRules)}
		p.Rules[entryRenew] = views.EntryRule{Since: nextVersion, Apply: applyRenew}
		p.Rules[views.EntryLoss] = w.countingLosses(p.Rules[views.EntryLoss])
		maps.DeleteFunc(p.Rules, func(_ uint64, rule views.EntryRule) bool { return rule.Since > n.maxVersion })

		service, err := views.Load(p, w.plan.layout, timing, n.disk.savedEntries(), w.clock(n))
		n.service = service
		if w.plan.zones != nil {
			n.service.Zone, n.service.FirstSlots = w.plan.zones[n.number], w.founders()
		}
		if errors.Is(err, views.ErrVersion) && w.raised && n.maxVersion == shard.OldestVersion {
			w.counters["versions: a binary is too old to start"]++
			n.maxVersion++
			continue
		}
		if err != nil {
			w.fail("node %d: load the view service: %v", n.number, err)
		}
		return
	}
}

// halted upgrades and restarts a node that stopped because its binary is too old for the cluster.
func (w *simWorld) halted(n *simNode, why string) {
	w.counters["versions: a running binary is too old and stops"]++
	if !w.raised || n.maxVersion > shard.OldestVersion {
		w.fail("node %d halted although its binary is new enough: %s", n.number, why)
	}
	n.maxVersion++
	w.on(n, 0, func() { w.kill(n, w.delay(20*ms)) })
}

// renew occasionally makes an upgraded node propose an entry of the newest version, whichever version is active.
func (w *simWorld) renew(n *simNode) {
	if !w.plan.upgrades || n.maxVersion == shard.OldestVersion || !w.chance(3) || w.loadEnded {
		return
	}
	s := w.rng.IntN(w.plan.layout.Shards)
	if s < len(n.service.State.Views) {
		w.stepService(n, &views.Event{Kind: views.ProposalAsked, Entry: views.EncodeEntry(entryRenew, uint64(s),
			n.service.State.Views[s].Epoch)})
	}
}

// rollUpgrade upgrades the nodes one after the other, so that the run is likely to reach the activation.
func (w *simWorld) rollUpgrade() {
	for _, n := range w.nodes {
		if n.maxVersion == shard.OldestVersion {
			n.maxVersion++
			w.stopGracefully(n, w.delay(20*ms))
			break
		}
	}
	w.after(50*ms, func() { w.when(w.healthy, w.rollUpgrade) })
}
