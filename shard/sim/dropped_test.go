package sim

import (
	"cmp"
	"math"
	"slices"

	"tandem/shard"
	"tandem/shard/replica"
)

// This file has the copies that nodes set aside, and checks each erasure of one against rule R74. Time, purges and short
// disks all try to erase them. These draw from a generator of their own, so that they do not alter the rest of a run.

const (
	questionEvery = 20 * ms
	answerLife    = 50 * ms // as for a replica, whose Limits.StallFor is shortened
)

// The counters that show whether the runs reach the cases of the rule.
const (
	droppedErased    = "dropped copy: is erased"
	droppedKept      = "dropped copy: is due, but its shard is not known to be served"
	droppedFoundLost = "dropped copy: the leader finds that it has lost writes"
)

// simDropped is a dropped copy.
type simDropped struct {
	shard int
	files *simShard // what it really has

	// What its node knows.
	kind    replica.AsideKind
	end     shard.Position
	expires int64 // in virtual time
	cramped int64 // until when its disk is short of room, in virtual time
	dueAt   int64 // since when there has been a reason to erase it, on the node's clock
	answer  replica.LeaderAnswer
	process int // the one that knows dueAt and the answer

	servedThen, inSyncThen simService // the shard when that answer was given
}

// has reports whether a copy or its suffix has a write.
func (s *simShard) has(at shard.Position) bool {
	return holds(s.history, s.last, at) || s.inSuffix(at)
}

// noteAck records a write that a client has been told of.
func (w *simWorld) noteAck(r *replica.State, fx *replica.Effect) {
	at := shard.Position{Epoch: fx.Reply.Record.Epoch, LSN: fx.Reply.Record.LSN}
	if fx.Kind == replica.Answer && at.Epoch > 0 {
		w.everAcked[r.Shard] = append(w.everAcked[r.Shard], at)
	}
}

// setAside keeps the files that an effect gives up.
func (w *simWorld) setAside(n *simNode, s int, fx *replica.Effect) {
	d := n.disk.shards[s]
	files := &simShard{history: slices.Clone(d.history), last: d.last, kept: d.kept}
	keepFor := drawOne(w.erasures, 100*ms, 1000*ms, math.MaxInt64/2)
	c := &simDropped{shard: s, files: files, kind: fx.AsideKind, end: fx.AsideEnd, expires: w.now + keepFor}

	if c.end.Epoch > 0 && c.end.LSN == 0 { // the node reads it from the files
		c.end = cmp.Or(d.end(), d.suffixEnd(), c.end)
	}
	n.disk.dropped = append(n.disk.dropped, c)
	w.tendDropped(n, c)
}

// suffixEnd returns the position of the last write of a witness's suffix, or zero if it has none.
func (s *simShard) suffixEnd() shard.Position {
	if len(s.kept) == 0 {
		return shard.Position{}
	}

	return shard.Position{Epoch: shard.EpochAt(s.suffix.History, s.suffix.End), LSN: s.suffix.End}
}

// tendDropped does what a node does about a dropped copy, for as long as its disk has that.
func (w *simWorld) tendDropped(n *simNode, c *simDropped) {
	w.after(1+w.erasures.Int64N(questionEvery), func() {
		if !slices.Contains(n.disk.dropped, c) {
			return
		}
		w.tendDropped(n, c)

		if n.up && !n.paused {
			w.pruneDropped(n, c)
			for _, other := range w.nodes {
				w.askAbout(n, other, c)
			}
		}
	})
}

// askAbout asks another node for its verdict on a dropped copy. Some responses take longer than they are current.
func (w *simWorld) askAbout(n, other *simNode, c *simDropped) {
	r := other.replicas
	partitioned := w.cut[n.number][other.number] || w.cut[other.number][n.number]
	reachable := other.up && !other.paused && !partitioned
	if !reachable || r[c.shard] == nil || r[c.shard].View.Leader != other.number || c.kind == replica.Proof {
		return
	}

	process, asked, arrived := n.process, w.clock(n), w.clock(other)
	judge := func() {
		w.noteService(other, r[c.shard])
		verdict := replica.Judge(r[c.shard], c.end, arrived, w.clock(other))
		answer := replica.LeaderAnswer{Verdict: verdict, From: other.number, Asked: asked, Until: asked + answerLife}
		served, inSync := w.served[c.shard], w.servedInSync[c.shard]
		w.after(drawOne(w.erasures, ms, ms, ms, 10*answerLife), func() {
			if verdict.Better > 0 && c.process == process {
				c.answer, c.servedThen, c.inSyncThen = answer, served, inSync
			}
		})
	}
	if c.dueAt > 0 || c.answer.Asked == 0 || w.erasures.IntN(8) == 0 { // few questions keep the run short
		confirmed := &simCallback{receive: func(shard.Reply) { w.on(other, 1, judge) }}
		w.step(other, &replica.Event{Kind: replica.ConfirmationAsked, Shard: c.shard, Caller: confirmed})
	}
}

// pruneDropped erases a dropped copy if there is a reason to, and the rule allows it.
func (w *simWorld) pruneDropped(n *simNode, c *simDropped) {
	if c.process != n.process {
		c.answer, c.dueAt, c.process = replica.LeaderAnswer{}, 0, n.process
	}
	if isPurged := w.erasures.IntN(200) == 0; isPurged {
		c.expires = w.now
	}
	if w.erasures.IntN(200) == 0 {
		c.cramped = w.now + 4*questionEvery
	}

	expired, noRoom := w.now >= c.expires, n.cramped || n.disk.full || w.now < c.cramped
	c.dueAt = shard.Since(c.dueAt, expired || noRoom, w.clock(n))
	stake := replica.DroppedStake(c.kind, c.answer, c.dueAt, w.clock(n))
	stake.Expired, stake.NoRoom = expired, noRoom

	switch {
	case shard.FateOf(stake) == shard.Erase:
		w.checkDroppedErasure(n, c, stake.NoRoom)
		n.disk.dropped = slices.DeleteFunc(slices.Clone(n.disk.dropped), func(d *simDropped) bool { return d == c })
	case stake.Proof && c.kind != replica.Proof:
		w.counters[droppedFoundLost]++
		w.checkProof(n, c.shard)
		c.kind = replica.Proof
	default:
		w.count(droppedKept, !stake.Proof && (stake.Expired || stake.NoRoom))
	}
}

// checkDroppedErasure checks that a copy goes only if its shard was served after that became due, with all acknowledged
// writes that the copy has. Unless the disk is short, that must have been from two replicas in sync.
func (w *simWorld) checkDroppedErasure(n *simNode, c *simDropped, short bool) {
	w.counters[droppedErased]++
	s := c.shard
	lastServed := c.inSyncThen.until
	if short {
		lastServed = c.servedThen.until
	}
	if w.clock(n) >= c.answer.Until {
		w.fail("R74: node %d erases its dropped copy of shard %d without a current answer", n.number, s)
	}
	if lastServed < n.clock.momentOf(c.dueAt) {
		w.fail("R74: node %d erases its dropped copy of shard %d, which was last served well enough at %d ms", n.number, s,
			lastServed/ms)
	}

	for _, at := range w.everAcked[s] {
		lost := c.files.has(at) && !holds(c.servedThen.history, c.servedThen.last, at)
		if lost && w.trustsDisks(s) {
			w.fail("R95: node %d erases its dropped copy of shard %d, although the leader's log lacks the acknowledged "+
				"write %v", n.number, s, at)
		}
	}
}

// checkProof checks that a copy is said to have lost writes only if a disk has lost some (rule R95).
func (w *simWorld) checkProof(n *simNode, s int) {
	if !w.hadLoss[s] && w.trustsDisks(s) {
		w.fail("R95: node %d reports lost writes of shard %d, although no disk has forgotten any", n.number, s)
	}
}

// checkNoCopyIsStuck checks that in a healthy cluster, a purge erases each dropped copy that has no lost writes.
func (w *simWorld) checkNoCopyIsStuck() {
	for _, n := range w.nodes {
		for _, c := range n.disk.dropped {
			leader := w.nodes[w.newest().Views[c.shard].Leader]
			if !w.serves(leader, c.shard) || !leader.replicas[c.shard].View.InSync {
				continue
			}

			verdict := replica.Judge(leader.replicas[c.shard], c.end, 0, w.clock(leader))
			stake := replica.DroppedStake(c.kind, replica.LeaderAnswer{Verdict: verdict, Asked: 1, Until: 2}, 0, 1)
			stake.Expired = true
			if !stake.Proof && shard.FateOf(stake) != shard.Erase {
				w.fail("R74: node %d keeps its dropped copy of shard %d after the verdict %+v", n.number, c.shard, verdict)
			}
		}
	}
}
