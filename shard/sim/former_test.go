package sim

import (
	"cmp"
	"maps"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/views"
)

// This file checks every erasure and every removal of a node against rule R74, whether or not a loss follows. A broken
// rule loses data only if further faults coincide, so the clients' responses would show few violations.

// simService is the last time at which a shard's leader is known to have served, and its log since.
type simService struct {
	until   int64 // in virtual time
	history []shard.Position
	last    uint64
}

// noteService records until when a replica has led and served.
func (w *simWorld) noteService(n *simNode, r *replica.State) {
	if r.View.Leader != n.number {
		return
	}

	served := simService{until: w.servedAt(n, r.Shard), history: r.Log.History, last: r.Log.Submitted}
	if served.until >= max(w.served[r.Shard].until, 1) {
		w.served[r.Shard] = served
	}
	if served.until >= max(w.servedInSync[r.Shard].until, 1) && r.View.InSync {
		w.servedInSync[r.Shard] = served
	}
}

// dueAt returns since when the erasure that an event causes has been due: since the question that the event answers.
func (w *simWorld) dueAt(n *simNode, e *replica.Event) int64 {
	if e.Kind != replica.ServingConfirmed {
		return w.now
	}

	return n.clock.momentOf(e.Until - answerLife)
}

// checkErasure checks that a node erases data only if, since that became due, the shard was served from two replicas
// that contain it. A verified snapshot is the second of those; see also checkStaging and checkReadBack.
func (w *simWorld) checkErasure(n *simNode, e *replica.Event, before *replica.State, fx *replica.Effect) {
	givesUp := fx.Kind == replica.Drop || fx.Kind == replica.Wipe || fx.Kind == replica.Swap
	if !givesUp {
		return
	}
	if fx.Aside {
		w.count(formerSetAside, e.Kind == replica.ServingConfirmed)
		return
	}

	s, d := before.Shard, n.disk.shards[before.Shard]
	end := shard.Position{Epoch: shard.EpochAt(before.Log.History, before.Log.Submitted), LSN: before.Log.Submitted}
	isFormerWitness := e.Kind == replica.SuffixDropDue || e.Kind == replica.ServingConfirmed
	if k := before.Keeping; end.LSN == 0 && isFormerWitness && k != nil {
		end = d.suffixEnd()
		if k.Stored < k.Submitted && k.Suffix.End == k.Suffix.Base { // the disk has yet to store that it is empty
			w.countRare(emptiedSuffixOnDisk, end.LSN > 0)
			end = shard.Position{}
		}
	}
	if end.LSN == 0 {
		return
	}

	w.counters["giving up: a copy or a suffix is erased"]++
	served, _ := e.Caller.(simService)
	if fx.Kind == replica.Swap {
		served = simService{until: w.now, history: before.Backing.End.Snapshot.History, last: fx.LSN}
	}

	switch {
	case served.until < w.dueAt(n, e):
		w.fail("R74: node %d erases its data of shard %d, which was last served in sync at %d ms", n.number, s,
			served.until/ms)
	case e.Kind == replica.ServingConfirmed && e.Now >= e.Until:
		w.fail("R74: node %d erases its data of shard %d on a response that has expired by its own clock", n.number, s)
	case !holds(served.history, served.last, end):
		w.fail("R74: node %d erases its data of shard %d, although the leader's log lacks %v", n.number, s, end)
	}
}

// The counters that show whether a script has reached its situation.
const (
	formerSetAside  = "giving up: a former copy or suffix is set aside on the leader's response"
	answerExpires   = "giving up: the leader's response has expired"
	formerCopyLeads = "operator: promotes a copy without a role"
	storeDisplaces  = "operator: revives a store that displaces a lone leader"
)

func (w *simWorld) count(situation string, reached bool) {
	if reached {
		w.counters[situation]++
	}
}

// noteDrained records when a cluster state first shows a node as drained.
func (w *simWorld) noteDrained(state *views.State) {
	if _, seen := w.states[state.Index]; seen || state.Index < w.newest().Index {
		return
	}

	drained := views.Drained(state)
	maps.DeleteFunc(w.drainedAt, func(node int, _ int64) bool { return !slices.Contains(drained, node) })
	for _, node := range drained {
		w.drainedAt[node] = cmp.Or(w.drainedAt[node], w.now)
	}
}

// consentOf returns a node's consent to a removal. A replica loop that hangs does not renew it.
func (w *simWorld) consentOf(n *simNode) views.Consent {
	state := &n.service.State
	drained := views.Drained(state)
	if !slices.Equal(drained, n.drained) {
		n.drained, n.drainedAt = drained, w.clock(n)
	}
	if len(drained) == 0 || w.hangs(n) {
		return n.consent
	}

	now := w.clock(n)
	n.consent = views.Consent{Index: state.Index, At: now}
	for s, r := range n.replicas {
		w.noteService(n, r) // a leader that is alone may take no step for a long time
		if !replica.Consents(r, state.Views[s], slices.Contains(drained, n.number), n.drainedAt, now) {
			n.consent = views.Consent{}
		} else if state.Views[s].Leader == n.number && w.served[s].until < n.clock.momentOf(n.drainedAt) {
			w.fail("R110: node %d consents, although shard %d was last served at %d ms", n.number, s, w.served[s].until/ms)
		}
	}

	return n.consent
}

// removalsIn returns the drained nodes whose removal a Raft leader's effects are the first to send.
func (w *simWorld) removalsIn(n *simNode, out []views.Effect) (nodes []int) {
	drained := views.Drained(&n.service.State)
	if len(drained) == 0 {
		return nil
	}

	for _, fx := range out {
		m := &raftpb.Message{}
		if fx.Kind != views.SendMessage || proto.Unmarshal(fx.Data, m) != nil || m.GetType() != raftpb.MsgApp {
			continue
		}

		for _, entry := range m.GetEntries() {
			change, at := &raftpb.ConfChangeV2{}, shard.Position{Epoch: entry.GetTerm(), LSN: entry.GetIndex()}
			isNew := entry.GetType() == raftpb.EntryConfChangeV2 && entry.GetTerm() == m.GetTerm() && !w.confChanges[at]
			if !isNew || proto.Unmarshal(entry.GetData(), change) != nil || len(change.GetChanges()) != 1 {
				continue
			}

			w.confChanges[at] = true
			step := change.GetChanges()[0]
			node := shard.NodeOf(step.GetNodeId())
			isMember := memberOf(&n.service.State, node) == step.GetNodeId()
			if step.GetType() == raftpb.ConfChangeRemoveNode && isMember && slices.Contains(drained, node) {
				nodes = append(nodes, node)
			}
		}
	}

	return nodes
}

// checkRemoval checks a Raft leader's proposal to remove a node. Every shard must have been served since the node was
// drained. The node must have no copy left, unless that leader has not heard from it for long, by its own clock.
func (w *simWorld) checkRemoval(leader, n *simNode) {
	w.counters["giving up: a node's removal is proposed"]++

	for s, v := range leader.service.State.Views {
		if max(w.served[s].until, w.servedAt(w.nodes[v.Leader], s)) < w.drainedAt[n.number] {
			w.fail("R110: node %d is removed, although shard %d was last served at %d ms", n.number, s, w.served[s].until/ms)
		}

		isMember := n.member == memberOf(&leader.service.State, n.number)
		switch {
		case !isMember || n.disk.shards[s].last == 0:
		case w.clock(leader) < leader.heardAt[n.number]+goneAfter*9/10:
			w.fail("R110: node %d responds, and is removed with its copy of shard %d", n.number, s)
		default:
			w.counters["giving up: a silent node is removed with a copy"]++
		}
	}
}

// askIfServing passes a node's question to the leader of shard s.
func (w *simWorld) askIfServing(n *simNode, s int, fx *replica.Effect) {
	w.toBackup(n, fx.To, fx.Stream, replica.Event{Kind: replica.FetchAsked, Shard: s, Epoch: fx.Epoch, Until: fx.At})
}

// confirmServing passes the leader's response back, with what the checks know of the shard at that moment.
func (w *simWorld) confirmServing(s int, fx *replica.Effect) {
	e := replica.Event{Kind: replica.ServingConfirmed, Shard: s, Epoch: fx.Epoch, LSN: fx.LSN, Until: fx.At,
		Snapshot: &replica.SnapshotPart{History: slices.Clone(fx.History)}, Caller: w.servedInSync[s]}
	w.toLeader(fx.Caller.(*simStream), e)
}

// dropSuffix tells a former witness that its suffix of shard s is due, and repeats that while it awaits the leader.
func (w *simWorld) dropSuffix(n *simNode, s int) {
	w.step(n, &replica.Event{Kind: replica.SuffixDropDue, Shard: s})
	if r := n.replicas[s]; replica.HasUnusedSuffix(r) {
		w.on(n, replica.AskEvery, func() {
			if replica.HasUnusedSuffix(r) && r.Keeping.DueAt > 0 {
				w.dropSuffix(n, s)
			}
		})
	}
}
