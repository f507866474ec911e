package sim

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"sort"

	"tandem/shard"
	"tandem/shard/replica"
)

// settled returns "" if the cluster has fully recovered from its faults, and otherwise describes what is still wrong.
func (w *simWorld) settled() string {
	if w.plan.movable && w.resized() != "" {
		return w.resized()
	}
	views := w.newest().Views
	for s := range views {
		first, second := w.pairOf(s)
		a, b := w.nodes[first].replicas[s], w.nodes[second].replicas[s]
		switch {
		case w.lossOf(s) != "", w.awaitsStranded(s):
		case w.nodes[first].disk.shards[s].corrupt || w.nodes[second].disk.shards[s].corrupt || w.marked(first, s) ||
			w.marked(second, s):
			return fmt.Sprintf("shard %d is still corrupt", s)
		case !a.Known || !b.Known || a.View != b.View || !a.View.InSync:
			return fmt.Sprintf("shard %d: got views %+v (repair %+v) and %+v, want the same in-sync view on both replicas", s, a.View, a.Repair, b.View)
		case a.Log.Applied != b.Log.Applied || a.Log.Submitted != a.Log.Applied || b.Log.Submitted != b.Log.Applied ||
			len(a.Leading.Pending)+len(b.Leading.Pending) > 0:
			return fmt.Sprintf("shard %d: the replicas have applied LSNs %d and %d and submitted %d and %d, want all equal and no pending write", s, a.Log.Applied, b.Log.Applied, a.Log.Submitted,
				b.Log.Submitted)
		case len(a.Waiting)+len(b.Waiting) > 0 || a.Log.Unstaging+b.Log.Unstaging > 0 || a.Log.Wiping+b.Log.Wiping > 0:
			return fmt.Sprintf("shard %d: the replicas have %d and %d waiting responses and %d and %d unfinished wipes, want none", s, len(a.Waiting), len(b.Waiting),
				a.Log.Wiping, b.Log.Wiping)
		case w.nodes[first].disk.shards[s].staged != nil || w.nodes[second].disk.shards[s].staged != nil:
			return fmt.Sprintf("R57: shard %d still has a staged copy", s)
		case a.View.Leader != shard.PreferredLeaders(w.plan.layout, &w.newest().Topology, views)[s]:
			return fmt.Sprintf("shard %d is led by node %d, want its preferred leader", s, a.View.Leader)
		case w.hasIndexes() && w.indexesSettled(s) != "":
			return w.indexesSettled(s)
		}
	}
	if w.hasUnique() && w.constraintsSettled() != "" {
		return w.constraintsSettled()
	}
	for _, op := range w.ops {
		if op.respondedAt == 0 && !op.unindexed && w.now < op.invoked+op.paused+w.plan.budget {
			return "some requests are still waiting for a response"
		}
	}
	return ""
}

// awaitsStranded reports whether shard s has done all that it can without its backup's node, which may not join.
func (w *simWorld) awaitsStranded(s int) bool {
	v := w.newest().Views[s]
	leader := w.nodes[v.Leader].replicas[s]

	return w.isStranded(v.Backup) && leader.Log.Applied == leader.Log.Submitted
}

// completePair returns the nodes that must have all of shard s at the end. Without a backup, both are the leader.
func (w *simWorld) completePair(s int) (first, second int) {
	if v := w.newest().Views[s]; w.isStranded(v.Backup) {
		w.exempt(strandedBackup)
		w.countRare(strandedWithoutViews, !w.nodes[v.Backup].replicas[s].Known)
		return v.Leader, v.Leader
	}

	return w.pairOf(s)
}

// marked reports whether a node has marked its copy of a shard as corrupt.
func (w *simWorld) marked(node, s int) bool {
	d := &w.nodes[node].disk
	return shard.MarkHolds(d.marks[s], w.nodes[node].member, d.copyOf(s))
}

// checkBounds checks a replica's limit on pending writes and the order of its log positions.
func (w *simWorld) checkBounds(n *simNode, r *replica.State) {
	if len(r.Leading.Pending) > replica.MaxPending || r.View.Leader != r.Self && len(r.Leading.Pending) > 0 ||
		r.Log.Applied > r.Log.Submitted ||
		r.Known && r.View.Leader == r.Self && r.Log.Submitted > r.Leading.Sequenced {
		w.fail("node %d shard %d: got %d pending writes and LSNs applied %d, submitted %d, next %d; "+
			"want the LSNs in that order, and at most %d pending writes on a leader and none on a backup",
			n.number, r.Shard, len(r.Leading.Pending), r.Log.Applied, r.Log.Submitted, r.Leading.Sequenced, replica.MaxPending)
	}
}

// orphaned reports whether a shard's only complete copy is corrupt, or both copies are. That is one fault more than the
// protocol tolerates.
func (w *simWorld) orphaned(s int) bool {
	lost := 0
	for _, n := range w.nodes {
		r := n.replicas[s]
		if !n.up || r == nil || !replica.HasRole(r) || r.Standing == replica.Learning || r.Damage.Reason == "" {
			continue
		}
		lost++
		if r.View.Leader == n.number && !r.View.InSync || lost == 2 {
			return true
		}
	}
	return false
}

// verify replays each shard's log and checks every response against it.
func (w *simWorld) verify() {
	initial := make([]map[string]shard.Record, w.plan.layout.Shards) // by shard: the users before the first request
	var timeline simTimeline
	for s := range w.plan.layout.Shards {
		if loss := w.lossOf(s); loss != "" {
			w.exempt(loss)
			continue
		}
		if w.disputes[s] != "" {
			w.fail("a scrub reported a difference between identical replicas: %s", w.disputes[s])
		}
		states, byRequest := w.replay(s)
		if w.failure != "" {
			return
		}
		if w.hasUnique() { // the other checks know only users
			timeline = append(timeline, w.historyOf(s, slices.Clone(states)))
			for lsn := int(w.bases[s].lsn); lsn < len(states); lsn++ {
				states[lsn] = usersOf(states[lsn])
			}
		}
		initial[s] = states[w.bases[s].lsn]
		w.verifyWrites(s, states, byRequest)
		w.verifyFeeds(s, states)
		w.verifyEventLogs(s)
		w.verifyIndexes(s)
		var ops []*simOp
		for _, op := range w.ops {
			if op.shard == s && op.respondedAt != 0 && op.former == nil {
				ops = append(ops, op)
			}
		}
		slices.SortStableFunc(ops, func(a, b *simOp) int { return cmp.Compare(a.respondedAt, b.respondedAt) })
		shown := make([]uint64, 0, len(ops)) // per response: the LSN that later requests must observe
		for _, op := range ops {
			op.floor = max(op.floor, w.bases[s].lsn)
			before := sort.Search(len(shown), func(i int) bool { return ops[i].respondedAt >= op.invoked })
			if before > 0 {
				op.floor = max(op.floor, shown[before-1])
			}
			at := w.checkResponse(op, states, byRequest)
			if w.failure != "" {
				return
			}
			if len(shown) > 0 {
				at = max(at, shown[len(shown)-1])
			}
			shown = append(shown, at)
		}
	}
	if len(timeline) == w.plan.layout.Shards {
		w.verifyUnique(timeline)
	}
	w.checkHistories(initial)
}

// replay checks that both replicas are equal. It returns the shard's state after each LSN, and the LSN at which each
// request was applied.
func (w *simWorld) replay(s int) ([]map[string]shard.Record, map[shard.RequestID]uint64) {
	first, second := w.completePair(s)
	a, b := w.nodes[first].disk.shards[s], w.nodes[second].disk.shards[s]
	if a.last != b.last || !reflect.DeepEqual(a.records, b.records) || fmt.Sprint(a.history) != fmt.Sprint(b.history) {
		w.fail("shard %d: the replicas differ: one has LSN %d, history %v, users %+v; the other LSN %d, history %v, users %+v", s, a.last, a.history, a.records, b.last, b.history, b.records)
	}
	for _, n := range []int{first, second} {
		if n := w.nodes[n]; n.users[s] != len(usersOf(a.records)) || n.counts[s].users != countRows(inOrder(a.records)).users {
			w.fail("node %d: got a user count of %d for shard %d, want %d, with matching counts per bucket", n.number, n.users[s], s, len(usersOf(a.records)))
		}
	}
	byRequest, states := map[shard.RequestID]uint64{}, []map[string]shard.Record{{}}
	if base := w.bases[s]; base.salvaged != nil {
		states = make([]map[string]shard.Record, base.lsn+1, max(base.lsn, a.last)+1)
		states[base.lsn] = base.salvaged
	}
	for lsn := uint64(len(states)); lsn <= a.last; lsn++ {
		epoch := uint64(0)
		for _, h := range a.history {
			if h.LSN <= lsn {
				epoch = h.Epoch
			}
		}
		n, known := w.written[[3]uint64{uint64(s), epoch, lsn}]
		if !known {
			w.fail("shard %d has no entry at LSN %d in epoch %d", s, lsn, epoch)
			break
		}
		if at := byRequest[n.Request]; at != 0 {
			w.fail("shard %d: request %x was applied twice, at LSNs %d and %d", s, n.Request[:4], at, lsn)
		}
		byRequest[n.Request] = lsn
		next := make(map[string]shard.Record, len(states[lsn-1])+1)
		for id, r := range states[lsn-1] {
			next[id] = r
		}
		delete(next, n.ID)
		if n.Result != shard.Deleted {
			next[n.ID] = shard.Record{ID: n.ID, Name: n.Name, Email: n.Email, Group: n.Group, Epoch: n.Epoch, LSN: n.LSN,
				Attributes: n.Attributes, Created: n.Created, Updated: n.Updated}
		}
		states = append(states, next)
	}
	if w.failure == "" && !reflect.DeepEqual(states[a.last], a.records) {
		w.fail("shard %d: replaying the log gives %+v, but the disk has %+v", s, states[a.last], a.records)
	}
	return states, byRequest
}

// verifyWrites checks what each write in a shard's log did to its user, whether or not it got a response.
func (w *simWorld) verifyWrites(s int, states []map[string]shard.Record, byRequest map[shard.RequestID]uint64) {
	for _, op := range w.ops {
		if at := byRequest[op.change.Request]; at > 0 && op.shard == s && op.former == nil {
			w.checkWrite(s, &op.change, states[at-1][op.change.ID], states[at][op.change.ID])
		}
	}
}

// checkResponse checks one response against the shard's log. A successful write must be in the log at the LSN that it
// returned. Any other response must match a state that the shard had while the request was in flight. The result is the
// lowest LSN that is consistent with the response; later requests must observe at least that LSN.
func (w *simWorld) checkResponse(op *simOp, states []map[string]shard.Record,
	byRequest map[shard.RequestID]uint64) uint64 {
	w.countEdits(op)
	at := op.reply.Record.LSN
	if op.kind == opWrite && !shard.IsRejection(op.reply.Result) {
		if byRequest[op.change.Request] != at || at == 0 || at >= uint64(len(states)) {
			w.fail("shard %d: an acknowledged write is not in the log at LSN %d: %+v", op.shard, at, op.change)
		} else if result := outcome(&op.change, states[at-1][op.change.ID]); result != op.reply.Result {
			w.fail("shard %d: the write at LSN %d got result %d, want %d according to the log before it", op.shard, at, op.reply.Result, result)
		} else if user := states[at][op.change.ID]; result != shard.Deleted && user != op.reply.Record {
			w.fail("shard %d: the write at LSN %d got the user %+v, but the log has %+v", op.shard, at, op.reply.Record, user)
		} else if at <= op.floor {
			w.fail("shard %d: a write got LSN %d, want more than LSN %d, which clients had seen before the write began", op.shard, at, op.floor)
		}
		return at
	}
	if op.kind == opWrite && byRequest[op.change.Request] != 0 {
		w.fail("R20: shard %d: the write %+v is in the log, but got the result %d", op.shard, op.change, op.reply.Result)
	}
	for at := op.floor; at <= op.ceil && at < uint64(len(states)); at++ {
		if w.matchesState(op, states[at]) {
			return at
		}
	}
	if op.filter.Fields != 0 {
		w.fail("shard %d: client %d at %.3f ms: the query %+v (kind %d) found %d users %+v, which matches no state from LSN %d to %d",
			op.shard, op.client, float64(op.respondedAt)/float64(ms), op.filter, op.kind, op.reply.Users, op.page, op.floor, op.ceil)
	}
	w.fail("shard %d: client %d at %.3f ms: request %+v (kind %d) got response %+v %+v, which matches no state from LSN %d to %d",
		op.shard, op.client,
		float64(op.respondedAt)/float64(ms), op.change, op.kind, op.reply, op.page, op.floor,
		min(op.ceil, uint64(len(states))-1))
	return 0
}

// matchesState reports whether state would produce the response to op, which changed nothing.
func (w *simWorld) matchesState(op *simOp, state map[string]shard.Record) bool {
	current, exists := state[op.change.ID]
	switch op.kind {
	case opCount:
		return op.reply.Users == uint64(len(selected(op.filter, state)))
	case opList:
		return listMatchesState(op, selected(op.filter, state))
	case opGet:
		return exists == (op.reply.Result == shard.Found) && (!exists || current == op.reply.Record)
	}
	result := outcome(&op.change, current)
	storesUser := result == shard.Created || result == shard.Updated
	return result == op.reply.Result || storesUser && isViolation(op.reply.Result) && !blamesEdit(&op.reply)
}
