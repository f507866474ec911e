package sim

import (
	"math"
	"math/rand/v2"
	"slices"

	"tandem/shard"
	"tandem/shard/replica"
)

const (
	stallThenDeath fault = "a backup stalls, and then its leader is killed"
	lostLeaderDisk fault = "a leader's disk is lost while its backup is away"
	witnessCrash   fault = "a witness is killed while the backup is away"
	witnessedCrash fault = "a leader is killed while its backup is away, and the backup returns"
	witnessFull    fault = "a witness has no space for its suffix"
	witnessWiped   fault = "the disk of a witness or of its backup is lost"
)

var witnessFaults = []fault{stallThenDeath, lostLeaderDisk, witnessCrash, witnessedCrash, witnessFull, witnessWiped}

// never is the default of --alone-after.
const never int64 = math.MaxInt64

const (
	witnessNamed  trigger = "a witness is named"
	suffixSealed  trigger = "a witness seals its suffix"
	suffixFetched trigger = "a backup has fetched the suffix"
)

// planCluster gives a drawn plan a cluster in which replicas can move, and leaders name witnesses. Unless the nodes
// change, some runs follow a script, and a quarter of the others keep their drawn faults. The rest aim at the witnesses.
func planCluster(o options, seed uint64, drawn plan) plan {
	if o.has(static) {
		return drawn
	}

	rng := rand.New(rand.NewPCG(seed, 47))
	drawn.movable, drawn.resizes = true, o.has(withResize)
	if o.has(noWitness) && drawn.resizes {
		return planResize(seed, drawn)
	}
	if o.has(noWitness) {
		return drawn
	}

	drawn.aloneAfter = drawOne(rng, 300*ms, never, never, never)
	p := planResize(seed, drawn)
	switch keepsFaults := rng.IntN(4) == 0; {
	case p.resizes:
		return planWitnessFaults(p, rng)
	case seed%8 == 0:
		return planScript(p, scripts[seed/8%uint64(len(scripts))])
	case seed%64 == 12:
		return planScript(p, thirdNodeScripts[seed/64%uint64(len(thirdNodeScripts))])
	case keepsFaults:
		return drawn
	}

	p.layout.Shards = p.layout.Nodes
	p.faults = slices.DeleteFunc(p.faults, needsResizing)
	p.triggers = nil
	if len(p.faults) == 0 {
		p.faults = []fault{drawOne(rng, singleFaults...)}
	}

	return planWitnessFaults(p, rng)
}

// planWitnessFaults adds faults that strike while a shard has a witness.
func planWitnessFaults(p plan, rng *rand.Rand) plan {
	if p.single {
		return p
	}

	p.every = (20 + rng.Int64N(400)) * ms
	if rng.IntN(3) == 0 {
		p.faults = []fault{[]fault{shortCrash, crash, pause, isolate, cutPair, breakLink, stall}[rng.IntN(7)]}
	}
	for _, f := range witnessFaults {
		if rng.IntN(4) == 0 {
			p.faults = append(p.faults, f)
		}
	}
	for _, t := range []trigger{witnessNamed, suffixSealed, suffixFetched, barrierSet, caughtUp, proposing} {
		if rng.IntN(3) == 0 {
			p.triggers = append(p.triggers, t)
		}
	}
	return p
}

// injectWitnessFault pauses or kills node n, waits until a shard whose backup is on n has a witness, and then injects
// the second fault that f describes.
func (w *simWorld) injectWitnessFault(f fault, n *simNode, lasts int64) {
	if !w.healthy() || !w.allMembers() {
		return
	}

	away := 130*ms + w.delay(300*ms)
	w.noFaultsUntil = w.now + away
	if f == stallThenDeath {
		w.pause(n, away)
	} else {
		w.kill(n, away+w.delay(50*ms))
	}

	w.after(away-w.delay(20*ms), func() {
		views := w.newest().Views
		s := slices.IndexFunc(views, func(v shard.View) bool { return v.Backup == n.number && shard.Witnessed(v) })
		if s < 0 || w.loadEnded {
			return
		}

		w.moving = s
		w.counters["witness: "+string(f)]++
		leader, witness := w.nodes[views[s].Leader], w.nodes[views[s].Witness.Node]
		switch f {
		case stallThenDeath, witnessedCrash:
			w.kill(leader, lasts)
		case witnessCrash:
			w.kill(witness, lasts)
		case witnessFull:
			w.on(witness, 1, func() { w.step(witness, &replica.Event{Kind: replica.SuffixFull, Shard: s, Epoch: views[s].Epoch}) })
		case lostLeaderDisk:
			w.wipeWitnessed(leader, lasts)
		case witnessWiped:
			w.wipeWitnessed([]*simNode{witness, n}[w.rng.IntN(2)], lasts)
		}
	})
}

// wipeWitnessed deletes a node's data directory if every shard has two copies. No other fault follows until the new
// store has joined.
func (w *simWorld) wipeWitnessed(n *simNode, down int64) {
	if slices.ContainsFunc(w.newest().Views, shard.Alone) || !w.allMembers() {
		return
	}
	w.tracef("FAULT the disk of node %d is lost", n.number)
	w.wipe(n, down)
	n.undetectable = true
}

// takeSuffix applies a PersistSuffix effect.
func (s *simShard) takeSuffix(fx *replica.Effect) {
	kept := slices.DeleteFunc(slices.Clone(s.kept), func(e shard.Entry) bool { return e.LSN > fx.LSN })
	s.kept = slices.DeleteFunc(append(kept, fx.Entries...), func(e shard.Entry) bool { return e.LSN <= fx.Suffix.Base })
	s.suffix = *fx.Suffix
}

// actForWitness carries out the effects that only views with a witness cause.
func (w *simWorld) actForWitness(n *simNode, s, peer int, fx *replica.Effect) {
	switch fx.Kind {
	case replica.SendToWitness:
		e := replica.Event{Kind: replica.WitnessAsked, Shard: s, Epoch: fx.Epoch, LSN: fx.LSN, LastEpoch: fx.LastEpoch,
			Applied: fx.Applied, Entries: fx.Entries}
		w.toBackup(n, peer, fx.Stream, e)

	case replica.PersistSuffix:
		w.write(n, simPart{shard: s, effect: *fx})

	case replica.SendFetch:
		w.toBackup(n, peer, fx.Stream, replica.Event{Kind: replica.FetchAsked, Shard: s, Epoch: fx.Epoch, LSN: fx.LSN})

	case replica.ShareSuffix:
		d := n.disk.shards[s]
		e := replica.Event{Kind: replica.SuffixCame, Shard: s, Epoch: fx.Epoch, Suffix: new(d.suffix)}
		if d.suffix.Named == fx.Suffix.Named && fx.LSN >= d.suffix.Base && fx.LSN < d.suffix.End {
			e.Entries = slices.Clone(d.kept[fx.LSN-d.suffix.Base:])
			e.Entries = e.Entries[:min(len(e.Entries), 4+w.rng.IntN(40))]
		}
		w.counters["witness: a leader fetches entries for a repair"]++
		w.toLeader(fx.Caller.(*simStream), e)

	case replica.SendSuffix:
		e := replica.Event{Kind: replica.SuffixCame, Shard: s, Epoch: fx.Epoch, Suffix: fx.Suffix, Ages: fx.Ages}
		if kept := n.disk.shards[s].kept; fx.LSN >= fx.Suffix.Base && fx.LSN < fx.Suffix.End {
			e.Entries = slices.Clone(kept[fx.LSN-fx.Suffix.Base:])
			e.Entries = e.Entries[:min(len(e.Entries), 4+w.rng.IntN(40))]
		}
		w.counters["witness: a part of a suffix is fetched"]++
		w.toLeader(fx.Caller.(*simStream), e)
	}
}

// nextViewName describes the view that follows one with a witness.
func nextViewName(old, v shard.View) string {
	switch {
	case v.InSync:
		return "the backup is readmitted"
	case shard.Alone(v):
		return "the leader goes on alone"
	case v.Witness != old.Witness:
		return "a successor is named"
	case v.Leader != old.Leader:
		return "the backup takes over"
	}
	return "the view is renewed"
}
