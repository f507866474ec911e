package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"

	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/views"
)

// maxSimNodes is the max number of nodes in a run that changes its nodes, including joining and leaving ones.
const maxSimNodes = 6

const lostNode fault = "a node is lost for good, and replaced or drained"

const (
	learnerNamed trigger = "a learner is named"
	learnerReady trigger = "a learner is nearly caught up"
	cutoverDrain trigger = "a leader has drained its writes for a cutover"
	copyDropped  trigger = "a copy is dropped"
)

// needsResizing reports whether a fault needs an operator who changes the nodes.
func needsResizing(f fault) bool {
	return f == lostNode || f == lostJoiner || f == unheardBackup || f == leftoverCopy
}

// planResize changes a plan, so that an operator can add, drain and replace nodes.
func planResize(seed uint64, p plan) plan {
	rng := rand.New(rand.NewPCG(seed, 43))
	p.slots = maxSimNodes
	p.layout = shard.Layout{Nodes: 3 + rng.IntN(5)/3 + rng.IntN(5)/4, Shards: maxSimNodes}
	p.slow = append(p.slow, slices.Repeat([]int64{2 * ms}, maxSimNodes)...)[:maxSimNodes]
	p.unequal, p.diverges, p.outage = false, false, 0
	p.length = 2500 * ms
	p.cancels = []int{0, 30, 90}[rng.IntN(3)]

	if p.single {
		p.faults = []fault{singleFaults[rng.IntN(len(singleFaults))]}
		if rng.IntN(5) == 0 {
			p.faults = []fault{lostNode}
		}
		p.triggers = []trigger{[]trigger{learnerNamed, learnerReady, cutoverDrain, cutoverDrain, copyDropped, ""}[rng.IntN(6)]}
		return p
	}

	// Space the faults out. A move waits until no shard needs repair, so frequent faults would leave few moves to test.
	p.every = max(p.every, (100+rng.Int64N(700))*ms)
	if rng.IntN(3) == 0 {
		p.faults = append(p.faults, lostNode)
	}
	if rng.IntN(2) == 0 {
		p.lateStates = (50 + rng.Int64N(250)) * ms
	}
	for _, t := range []trigger{learnerNamed, learnerReady, cutoverDrain, copyDropped} {
		if rng.IntN(2) == 0 {
			p.triggers = append(p.triggers, t)
		}
	}

	if rng.IntN(3) == 0 {
		p.faults, p.every = []fault{aimedFaults[rng.IntN(len(aimedFaults))]}, 3000*ms
		p.triggers = []trigger{learnerNamed, cutoverDrain}[rng.IntN(2):]
	}
	return p
}

// newest returns the latest cluster state that any node has applied.
func (w *simWorld) newest() *views.State { return &w.newestService().State }

// newestService returns the view service that has applied the most.
func (w *simWorld) newestService() *views.Service {
	if w.recovery != nil {
		return &w.recovery.latest
	}
	return &slices.MaxFunc(w.nodes, func(a, b *simNode) int {
		return cmp.Compare(a.service.State.Index, b.service.State.Index)
	}).service
}

// memberOf returns the member id of a node in a cluster state, or 0.
func memberOf(state *views.State, node int) uint64 {
	if node >= len(state.Members) {
		return 0
	}
	return state.Members[node]
}

// pairOf returns the two nodes that hold shard s.
func (w *simWorld) pairOf(s int) (first, second int) {
	if !w.plan.movable {
		return shard.Pair(w.plan.layout, s)
	}
	v := w.newest().Views[s]
	return v.Leader, v.Backup
}

// operate acts as the operator: it begins and cancels operations, starts joining nodes, and retires those that have
// left. Once the load has ended, it only finishes the running operation and removes a dead node.
func (w *simWorld) operate() {
	w.after(10*ms+w.delay(60*ms), w.operate)
	t := w.topology()
	up := w.tendMachines(t)

	// A dead node that is leaving needs nothing more from the operator.
	dead := slices.IndexFunc(w.nodes, func(n *simNode) bool {
		return n.dead && t.Slots[n.number].Status != shard.SlotLeaving
	})
	changesMind := dead >= 0 || !w.loadEnded && w.chance(w.plan.cancels/6)
	joining := shard.SlotWith(t.Slots, shard.SlotJoining)
	canSupersede := joining >= 0 && len(shard.NamesOf(t.Slots)) < maxSimNodes

	switch {
	case t.Operation.Kind == shard.NoOperation && (!w.loadEnded || dead >= 0):
		w.begin(t, w.drawIntent(&t, dead), up)
	case dead >= 0 && (dead != joining || w.chance(20)):
		w.counters["resize: a lost node gets a new machine during an operation"]++
		w.startEmpty(w.nodes[dead])
	case changesMind && canSupersede && w.chance(40):
		in := shard.Intent{Kind: shard.ReplaceNode, Leaving: t.Slots[joining].Name, Name: fmt.Sprint("new-", t.Revision)}
		if w.begin(t, in, up) {
			w.counters["resize: a joining node is superseded"]++
		}
	case changesMind:
		w.cancel(t)
	}
}

// topology returns the latest topology, filled in even if the nodes have never changed.
func (w *simWorld) topology() shard.Topology {
	t := w.newest().Topology
	if t.Revision == 0 {
		t = shard.FoundingTopology(w.plan.layout, w.founders())
		t.Zones = w.newest().Topology.Zones
	}

	return t
}

func (w *simWorld) founders() (slots []shard.Slot) {
	for node := range w.plan.layout.Nodes {
		slots = append(slots, shard.Slot{Name: fmt.Sprint("db-", node), Status: shard.SlotActive})
	}

	return slots
}

// tendMachines starts joining nodes and retires those that have left. It returns which nodes run.
func (w *simWorld) tendMachines(t shard.Topology) []bool {
	up := make([]bool, len(w.nodes))
	for _, n := range w.nodes {
		switch slot := shard.SlotAt(t.Slots, n.number); {
		case n.spare && !n.dead && slot.Status == shard.SlotJoining && slot.Name != n.name:
			n.spare, n.name = false, slot.Name
			w.boot(n.number)
		case (!n.spare || n.dead) && slot.Name != n.name:
			w.retire(n)
		}
		up[n.number] = n.up
	}

	return up
}

// startEmpty gives a lost node a new machine.
func (w *simWorld) startEmpty(n *simNode) {
	w.wipe(n, 0)
	n.spare, n.dead, n.ailment = false, false, ailment{}
	w.boot(n.number)
}

// begin asks for an operation as a node's command does, and reports whether it was accepted.
func (w *simWorld) begin(t shard.Topology, in shard.Intent, up []bool) bool {
	in.Address = in.Name
	t, err := shard.Begin(t, in, w.newest().Views, up)
	if err != nil {
		w.tracef("%+v: %v", in, err)
		return false
	}

	w.propose(t)
	return true
}

// cancel is like begin, but undoes the running operation.
func (w *simWorld) cancel(t shard.Topology) bool {
	state := w.newest()
	undone, err := shard.Undo(t, state.Views, state.Members)
	if err != nil {
		w.tracef("cancel: %v", err)
		return false
	}

	w.counters["resize: a cancellation is requested"]++
	w.propose(undone)
	return true
}

// drawIntent draws an operation that is possible. If a node is dead, the operation drains or replaces it.
func (w *simWorld) drawIntent(t *shard.Topology, dead int) shard.Intent {
	kinds := []shard.OperationKind{}
	if len(t.Ring) > shard.MinNodes {
		kinds = append(kinds, shard.DrainNode)
	}
	if len(t.Ring) < maxSimNodes {
		kinds = append(kinds, shard.ReplaceNode)
	}
	if len(t.Ring) < maxSimNodes && dead < 0 {
		kinds = append(kinds, shard.AddNode, shard.AddNode)
	}

	in := shard.Intent{Kind: kinds[w.rng.IntN(len(kinds))], Name: fmt.Sprint("new-", t.Revision)}
	if dead >= 0 {
		in.Leaving = t.Slots[dead].Name
	} else if in.Kind != shard.AddNode {
		in.Leaving = t.Slots[t.Ring[w.rng.IntN(len(t.Ring))]].Name
	}
	return in
}

// propose asks a random node to propose a topology.
func (w *simWorld) propose(t shard.Topology) {
	n := w.nodes[w.rng.IntN(len(w.nodes))]
	for tries := 0; w.recovery != nil && !w.works(n) && tries < 10; tries++ {
		n = drawOne(w.rng, w.nodes...)
	}
	w.on(n, 1, func() {
		w.tracef("node %d proposes the topology %+v", n.number, t)
		w.stepService(n, &views.Event{Kind: views.ProposalAsked, Entry: views.TopologyEntry(&t)})
	})
}

// retire stops a node that has left the cluster, and gives its machine an empty disk.
func (w *simWorld) retire(n *simNode) {
	w.tracef("node %d is retired", n.number)
	w.counters["resize: a node has left"]++
	w.wipe(n, 0)
	n.spare, n.dead, n.name, n.copies = true, false, "", nil
	n.service, n.sessions, n.ailment = views.Service{}, nil, ailment{}
	clear(n.replicas)
}

// lose kills a node for good, as soon as the cluster is healthy.
func (w *simWorld) lose(n *simNode) {
	if w.loadEnded {
		return
	}
	if !w.healthy() || !w.allMembers() {
		w.after(3*ms, func() { w.lose(n) })
		return
	}
	if n.spare {
		return
	}
	w.tracef("node %d is lost", n.number)
	w.counters["resize: a node is lost"]++
	w.kill(n, 0)
	n.spare, n.dead, n.wasLost = true, true, true
	if w.plan.single {
		member := n.member
		w.after(goneAfter, func() { w.checkLostVote(member) })
	}
}

// checkLostVote checks that a lost node loses its vote soon after it begins to leave (rule R64).
func (w *simWorld) checkLostVote(member uint64) {
	node := shard.NodeOf(member)
	if memberOf(w.newest(), node) != member {
		return
	}
	if shard.SlotAt(w.newest().Topology.Slots, node).Status != shard.SlotLeaving {
		w.after(10*ms, func() { w.checkLostVote(member) })
		return
	}

	check := func() {
		if shard.SlotAt(w.newest().Topology.Slots, node).Status != shard.SlotLeaving { // the operation was cancelled
			return
		}
		if voters := w.newestService().Conf.Voters; slices.Contains(voters, member) && len(voters) > shard.MinNodes {
			w.fail("R64: node %d is lost and leaving, but still votes", node)
		}
	}
	w.after(180*ms, func() {
		if w.counters["resize: a joining node is superseded"] == 0 {
			check()
			return
		}
		// Membership changes are 100 ms apart. Removing one Raft learner and adding the next may come first.
		w.after(200*ms, check)
	})
}

// tolerates reports whether a fault may be injected into node n in a run that changes its nodes. While a node is lost,
// no storage fault is allowed, because it could destroy a shard's last copy.
func (w *simWorld) tolerates(f fault, n *simNode) bool {
	storage := []fault{wipe, corruptData, corruptWAL, staleCopy, staleCopyKillAll, staleCopyVote}
	anyDead := slices.ContainsFunc(w.nodes, func(m *simNode) bool { return m.dead })
	return !n.spare && !(anyDead && slices.Contains(storage, f))
}

// learnTopology passes a cluster state to all lease sessions of a node at once, as the lease loop of a real node does.
func (w *simWorld) learnTopology(n *simNode, b views.State) {
	w.checkPlacement(&b)
	if w.recovery == nil {
		w.checkVoters(&n.service, 0)
	}
	w.recordMoves(&b)
	late := ms / 5
	if w.plan.lateStates > 0 && w.chance(10) {
		late = w.plan.lateStates
	}

	w.on(n, w.delay(late), func() {
		if b.Index <= n.learnt[n.number].Index { // states may arrive out of order, or be skipped
			return
		}
		n.learnt[n.number] = b

		lease.Assign(n.sessions, n.number, b.Views, &b.Topology, w.clock(n))
		for peer := range w.nodes {
			w.stepSession(n, peer, &lease.Event{Kind: lease.ViewsLearnt, Views: b.Views, Topology: b.Topology,
				Store: memberOf(&b, peer)})
		}
	})
}

// checkVoters checks that replacing a node never raises the number of voters (rule R63). One that extends another
// operation may have inherited more voters than its ring has nodes.
func (w *simWorld) checkVoters(c *views.Service, inherited int) {
	t := &c.State.Topology
	replaces := t.Operation.Kind == shard.ReplaceNode && !t.Operation.Cancelled
	if replaces && len(c.Conf.Voters) > max(len(t.Ring), inherited) {
		w.fail("R63: got the voters %x during a replacement in a ring of %d nodes", c.Conf.Voters, len(t.Ring))
	}
}

// checkPlacement checks that at most one learner exists, and that a count needs at most N/2+1 nodes. The second check
// is skipped while some backup is out of sync, because the bound need not hold then (rule R37).
func (w *simWorld) checkPlacement(b *views.State) {
	t := &b.Topology
	if t.Revision == 0 {
		return
	}
	if learners := slices.DeleteFunc(slices.Clone(t.Learners), func(n int) bool { return n < 0 }); len(learners) > 1 {
		w.fail("R39: got the learners %v, want at most one", t.Learners)
	}
	if slices.ContainsFunc(b.Views, func(v shard.View) bool { return !v.InSync }) {
		return
	}

	cover, _ := shard.Cover(w.plan.layout, b.Views, make([]bool, len(t.Slots)), nil, 0)
	slices.Sort(cover)
	if nodes := len(shard.NamesOf(t.Slots)); len(slices.Compact(cover)) > nodes/2+1 {
		w.fail("a count needs more than N/2+1 of %d nodes in the views %v", nodes, b.Views)
	}
}

// resized returns "" if the last operation has finished and left no needless copy, and otherwise what is still wrong.
func (w *simWorld) resized() string {
	state := w.newest()
	if w.anyLost() {
		return ""
	}
	if state.Topology.Operation.Kind != shard.NoOperation {
		moves := shard.Moves(&state.Topology, state.Views)
		next := views.NextStep(state, moves, make([]views.Presence, len(state.Members)))
		return fmt.Sprintf("the operation has not finished: %+v; views %v; next step %+v", state.Topology, state.Views, next)
	}

	for _, n := range w.nodes {
		if n.dead || n.spare != (memberOf(state, n.number) == 0) {
			return fmt.Sprintf("node %d has yet to join or leave", n.number)
		}
		for s, v := range state.Views {
			if !n.spare && !shard.HasRole(v, n.number) && n.disk.shards[s].last > 0 {
				return fmt.Sprintf("node %d still has a copy of shard %d", n.number, s)
			}
		}
	}
	return ""
}

// drawShard draws the shard of a request. Most requests go to a shard that is moving or has just moved, or to
// that of an operator's command.
func (w *simWorld) drawShard() int {
	if (w.plan.movable || w.plan.command != "") && w.chance(70) {
		return w.moving
	}
	return w.rng.IntN(w.plan.layout.Shards)
}
