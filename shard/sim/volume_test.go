package sim

import (
	"slices"

	"tandem/shard"
	"tandem/shard/spare"
)

// This file has the runs in which a node starts once without its volume, and another then loses its disk (rule R100).

// remountEvery is the distance between the seeds that do so withRecovery.
const remountEvery = 23

// simVolume is a store that was replaced.
type simVolume struct {
	simCopy
	node    *simNode
	mounted bool // the node runs on it, and counts as down because its peers reject it; otherwise it is set aside
	joins   bool // the operator has revived it
}

func (w *simWorld) runsOnVolume(n *simNode) bool {
	v := w.recovery.volume
	return v != nil && v.node == n && v.mounted && !v.joins
}

// remount lets an empty store replace a backup's, brings the former back, and destroys the leader's.
func (w *simWorld) remount() {
	view := w.newest().Views[w.moving]
	n := w.nodes[view.Backup]
	w.kill(n, w.delay(50*ms))
	volume := &simVolume{simCopy: simCopy{member: n.member, disk: copyDisk(&n.disk)}, node: n, mounted: w.chance(60)}
	w.wipe(n, 0)
	w.await("the empty store did not join", func() bool { return memberOf(w.newest(), n.number) == n.member })
	w.until(w.now + w.delay(drawOne(w.rng, ms, ms, 300*ms)))

	w.recovery.volume = volume
	if volume.mounted {
		w.noteStrike(n)
		w.wipe(n, untilHealed)
		w.noteDestruction()
		w.until(w.now + w.delay(300*ms))
	}
	w.strike(drawOne(w.rng, wipe, wipe, lostNode), w.nodes[view.Leader])
}

// surveyVolume returns what a gateway would learn of the members and the volume.
func (w *simWorld) surveyVolume(v *simVolume) *spare.Survey {
	state := w.newest()
	survey := &spare.Survey{Members: state.Members, Replaced: state.Replaced, Views: state.Views}
	store := spare.Store{Node: v.node.number, Member: v.member, Running: v.mounted || v.joins}

	for s, d := range v.disk.shards {
		copies := w.knownCopies(s)
		survey.Copies = append(survey.Copies, copies)
		survey.Losses = append(survey.Losses, shard.JudgeLoss(state.Views[s], shard.LearnerOf(&state.Topology, s), copies))
		store.Copies = append(store.Copies,
			shard.KnownCopy{Health: shard.CopyIntact, At: d.end(), Users: uint64(len(usersOf(d.records)))})
	}
	survey.Stores = []spare.Store{store}

	return survey
}

// attendVolume follows the advice for the volume, and returns the shards that wait for it.
func (w *simWorld) attendVolume() (waiting []int) {
	v := w.recovery.volume
	if v == nil || v.member == memberOf(w.newest(), v.node.number) {
		w.recovery.volume = nil
		return nil
	}

	survey := w.surveyVolume(v)
	var revived uint64 // the id under which the volume returns
	for s, choice := range spare.Choose(survey) {
		k, d := &w.recovery.shards[s], v.disk.shards[s]
		lacks := func(at shard.Position) bool { return !holds(d.history, d.last, at) }
		worth := simWorth{node: v.node.number, acks: len(slices.DeleteFunc(slices.Clone(k.acks), lacks))}

		switch {
		case choice.Remedy == shard.NoLoss:
			continue
		case slices.ContainsFunc(choice.Absent, func(node int) bool { return !w.nodes[node].dead }):
			waiting = append(waiting, s)
		case choice.Obstacle != "":
			w.counters["operator: exports a store that cannot return"]++
		case choice.Best != nil:
			waiting = append(waiting, s)
			if choice.Displaces {
				w.counters[storeDisplaces]++
				w.announce(s, v.node.number, survey.Stores[0].Copies[s])
			}
			if choice.Remedy == spare.Revive {
				revived = choice.Member
				k.best = worth
			}
		case worth.acks > w.bestCopy(s, shard.NoNode).acks:
			w.fail("R100: the advice for shard %d overlooks the copy %+v in a replaced store", s, worth)
		}
	}

	switch n := v.node; {
	case revived != 0:
		w.counters["operator: revives a store"]++
		w.kill(n, untilHealed)
		v.member, v.joins = revived, true
		n.member, n.disk = v.member, copyDisk(&v.disk)
		clear(n.disk.entries)
		w.boot(n.number)
	case len(waiting) == 0 && w.runsOnVolume(n):
		w.recovery.volume = nil
		w.startEmpty(n)
	}

	return waiting
}
