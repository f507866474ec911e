package sim

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"tandem/internal/capability"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/views"
)

// entryRenew is an entry kind of the next protocol version, which exists only in the simulator. It increments a shard's
// epoch if the epoch still has the given value.
const entryRenew = 50

func applyRenew(b views.State, numbers []uint64) (views.State, error) {
	if len(numbers) != 2 || numbers[0] >= uint64(len(b.Views)) {
		return b, views.ErrState
	}
	if v := b.Views[numbers[0]]; v.Epoch == numbers[1] {
		v.Epoch++
		b.Views = slices.Clone(b.Views)
		b.Views[numbers[0]] = v
	}
	return b, nil
}

// fixedVersion returns the protocol version of all the nodes' binaries. It returns 0 for the static runs whose binaries
// begin at views.InitialVersion, and may be upgraded.
func (w *simWorld) fixedVersion() uint64 {
	mayBeOldest := !w.plan.movable && !w.hasUnique()
	hasOldNodes := w.plan.raise > 0 || w.plan.oldPeers || w.seed%16 == 6

	switch {
	case mayBeOldest && (hasOldNodes || w.options.has(previous)):
		return 0
	case w.options.has(previous) && !w.hasUnique() && w.seed%8 == 5:
		return capability.Resizes
	case w.options.has(previous):
		return capability.StagedSnapshots
	case w.options.has(protocol6):
		return capability.OnlineLoss
	case w.options.has(protocol7):
		return capability.Healing
	case w.options.has(protocol8):
		return capability.UniqueElements
	case w.options.has(protocol9):
		return capability.FieldIndexes
	case w.options.has(protocol10):
		return capability.ThreePings
	}

	return shard.NewestVersion
}

// load creates a node's view service for the binary that the node now runs. If that binary is too old, it is upgraded,
// as an operator would do.
func (w *simWorld) load(n *simNode) {
	if w.plan.raise > 0 && w.chance(60) && !w.loadEnded {
		n.maxVersion = views.InitialVersion + min(uint64(w.rng.IntN(4)), 1)
	}
	n.maxVersion = cmp.Or(w.fixedVersion(), n.maxVersion)

	timing := views.DefaultTiming
	if w.plan.movable {
		timing.Gone, timing.Stalled = goneAfter, goneAfter
	}
	if !w.options.has(unattended) { // the other runs are too short for the default
		timing.CheckpointEvery = 400 * ms
	}
	timing.RaiseAfter = max(w.plan.raise, ms)
	for {
		p := views.Process{Member: n.member, Start: n.start, Former: n.former, Least: views.InitialVersion,
			Most: n.maxVersion, Rules: views.EntryRules}
		if n.maxVersion > views.InitialVersion {
			p.Rules = maps.Clone(views.EntryRules)
			p.Rules[entryRenew] = views.EntryRule{Since: views.InitialVersion + 1, Apply: applyRenew}
			p.Rules[views.EntryLoss] = w.countingLosses(p.Rules[views.EntryLoss])
		}
		service, err := views.Load(p, w.plan.layout, timing, n.disk.savedEntries(), w.clock(n))
		n.service = service
		if w.plan.zones != nil {
			n.service.Zone, n.service.FirstSlots = w.plan.zones[n.number], w.founders()
		}
		if errors.Is(err, views.ErrVersion) && w.raised && n.maxVersion == views.InitialVersion {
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
	if !w.raised || n.maxVersion > views.InitialVersion {
		w.fail("node %d halted although its binary is new enough: %s", n.number, why)
	}
	n.maxVersion++
	w.on(n, 0, func() { w.kill(n, w.delay(20*ms)) })
}

// renew occasionally makes an upgraded node propose an entry of the next version, whichever version is active.
func (w *simWorld) renew(n *simNode) {
	if w.plan.raise == 0 || n.maxVersion == views.InitialVersion || !w.chance(3) || w.loadEnded {
		return
	}
	s := w.rng.IntN(w.plan.layout.Shards)
	if s < len(n.service.State.Views) {
		w.stepService(n, &views.Event{Kind: views.ProposalAsked, Entry: views.EncodeEntry(entryRenew, uint64(s),
			n.service.State.Views[s].Epoch)})
	}
}

// includesAttributes reports whether a simulated protocol version has attributes and times. In runs with upgrades, the
// next version stands for the one that introduces them. In runs without real versions, the seed decides.
func (w *simWorld) includesAttributes(version uint64) bool {
	switch {
	case w.plan.movable, w.hasUnique():
		return version >= capability.Attributes
	case w.plan.raise > 0:
		return version > views.InitialVersion
	}
	return w.seed%16 != 6
}

// rollUpgrade upgrades the nodes one after the other, so that most runs with attributes reach their activation.
func (w *simWorld) rollUpgrade() {
	for _, n := range w.nodes {
		if n.maxVersion == views.InitialVersion {
			n.maxVersion++
			w.stopGracefully(n, w.delay(20*ms))
			break
		}
	}
	w.after(50*ms, func() { w.when(w.healthy, w.rollUpgrade) })
}

// isPlain reports whether a stream has a protocol version without attributes and times, so that its frames drop them.
func (w *simWorld) isPlain(from, to *simNode) bool {
	return w.hasAttributes() && !w.includesAttributes(min(from.service.Mine.Most, to.service.Mine.Most))
}

// carried returns an event as it arrives over a stream.
func (w *simWorld) carried(s *simStream, e replica.Event) replica.Event {
	if !s.plain {
		return e
	}

	e.Entries = slices.Clone(e.Entries)
	for i := range e.Entries {
		e.Entries[i].Attributes, e.Entries[i].Created, e.Entries[i].Updated = "", 0, 0
	}
	if e.Snapshot != nil {
		e.Snapshot = new(*e.Snapshot)
		e.Snapshot.Records = slices.Clone(e.Snapshot.Records)
		for i := range e.Snapshot.Records {
			u := &e.Snapshot.Records[i]
			u.Attributes, u.Created, u.Updated = "", 0, 0
		}
	}
	if e.Relayed {
		w.counters["attributes: a request is relayed in an earlier version"]++
		e.Change.Attributes, e.Change.Created = "", 0
		e.Change.Fields = e.Change.Fields&(shard.HasName|shard.HasEmail|shard.HasGroup) | shard.OldClient
	}
	return e
}
