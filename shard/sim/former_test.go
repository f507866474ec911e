package sim

import (
	"slices"

	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/views"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// This file checks every erasure and every removal of a node against rule R74, whether or not a loss follows. A broken
// rule loses data only if further faults coincide, so the clients' responses would show few violations.

// simService is the last time at which a shard's leader could serve, and its log then.
type simService struct {
	until   int64 // in virtual time
	history []shard.Position
	last    uint64
}

// noteService records whether a replica leads and serves. If its lease is late, it may still be expected.
func (w *simWorld) noteService(n *simNode, r *replica.State, now int64) {
	if r.View.Leader != n.number || replica.NotAccepting(r, now) != "" {
		return
	}

	served := simService{until: w.now, history: r.Log.History, last: r.Log.Submitted}
	w.served[r.Shard] = served
	if r.View.InSync {
		w.servedInSync[r.Shard] = served
	}
}

// checkErasure checks that a node erases data only if the shard was just served from two replicas that contain it.
// A verified snapshot is the second of those; see also checkStaging and checkReadBack.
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
	served := w.servedInSync[s]
	if fx.Kind == replica.Swap {
		served = simService{until: w.now, history: before.Backing.End.Snapshot.History, last: fx.LSN}
	}

	switch {
	case w.now > served.until+erasedWithin:
		w.fail("R74: node %d erases its data of shard %d, which was last served in sync at %d ms", n.number, s,
			served.until/ms)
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

const (
	erasedWithin  = 60 * ms   // the life of a leader's response, on a clock that is slow
	removedWithin = 1100 * ms // a consent counts for Timing.Absent on its own node, and then on the Raft leader
)

// consentOf returns a node's consent to a removal. A replica loop that hangs does not renew it.
func (w *simWorld) consentOf(n *simNode) views.Consent {
	state := &n.service.State
	drained := views.Drained(state)
	if len(drained) == 0 || w.hangs(n) {
		return n.consent
	}

	now := w.clock(n)
	n.consent = views.Consent{Index: state.Index, At: now}
	for s, r := range n.replicas {
		w.noteService(n, r, now) // a leader that is alone may take no step for a long time
		if !replica.Consents(r, state.Views[s], slices.Contains(drained, n.number), now) {
			n.consent = views.Consent{}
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

// checkRemoval checks a Raft leader's proposal to remove a node. Every shard must just have been served, and the node
// must have no copy left, unless that leader has not heard from it for a long time.
func (w *simWorld) checkRemoval(leader, n *simNode) {
	w.counters["giving up: a node's removal is proposed"]++
	limit := removedWithin + 2*leader.messageLag

	for s, v := range leader.service.State.Views {
		if w.now > w.served[s].until+limit && !w.serves(w.nodes[v.Leader], s) {
			w.fail("R110: node %d is removed, although shard %d was last served at %d ms", n.number, s, w.served[s].until/ms)
		}

		isMember := n.member == memberOf(&leader.service.State, n.number)
		switch {
		case !isMember || n.disk.shards[s].last == 0:
		case w.now < leader.heardAt[n.number]+goneAfter*9/10:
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

// confirmServing passes the leader's response back.
func (w *simWorld) confirmServing(s int, fx *replica.Effect) {
	e := replica.Event{Kind: replica.ServingConfirmed, Shard: s, Epoch: fx.Epoch, LSN: fx.LSN, Until: fx.At,
		Snapshot: &replica.SnapshotPart{History: slices.Clone(fx.History)}}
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
