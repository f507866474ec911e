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
	answerLife    = 50 * ms // see erasedWithin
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
	answer  replica.LeaderAnswer
	process int // the one that has received the answer

	servedThen simService // the shard when that answer was given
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
	if !reachable || r[c.shard] == nil || c.kind == replica.Proof {
		return
	}

	w.noteService(other, r[c.shard], w.clock(other)) // an idle leader may take no step for a long time
	verdict := replica.Judge(r[c.shard], c.end, w.clock(other))
	answer := replica.LeaderAnswer{Verdict: verdict, From: other.number, Until: w.clock(n) + answerLife}
	process, served := n.process, w.served[c.shard]
	if verdict.Better > 0 {
		w.after(drawOne(w.erasures, ms, ms, ms, 10*answerLife), func() {
			c.answer, c.process, c.servedThen = answer, process, served
		})
	}
}

// pruneDropped erases a dropped copy if there is a reason to, and the rule allows it.
func (w *simWorld) pruneDropped(n *simNode, c *simDropped) {
	if c.process != n.process {
		c.answer = replica.LeaderAnswer{}
	}
	if isPurged := w.erasures.IntN(200) == 0; isPurged {
		c.expires = w.now
	}

	stake := replica.DroppedStake(c.kind, c.answer, w.clock(n))
	stake.Expired = w.now >= c.expires
	stake.NoRoom = n.cramped || n.disk.full || w.erasures.IntN(200) == 0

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

// checkDroppedErasure checks that a copy goes only if its shard was just served, with all acknowledged writes that the
// copy has. Unless the disk is short, that must have been from two replicas in sync.
func (w *simWorld) checkDroppedErasure(n *simNode, c *simDropped, short bool) {
	w.counters[droppedErased]++
	s := c.shard
	lastServed := w.servedInSync[s].until
	if short {
		lastServed = w.served[s].until
	}
	if w.now > lastServed+erasedWithin+n.messageLag {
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

			verdict := replica.Judge(leader.replicas[c.shard], c.end, w.clock(leader))
			stake := replica.DroppedStake(c.kind, replica.LeaderAnswer{Verdict: verdict, Until: 1}, 0)
			stake.Expired = true
			if !stake.Proof && shard.FateOf(stake) != shard.Erase {
				w.fail("R74: node %d keeps its dropped copy of shard %d after the verdict %+v", n.number, c.shard, verdict)
			}
		}
	}
}
