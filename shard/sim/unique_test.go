package sim

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/views"
)

const (
	handleKey   = "handle"
	handleField = shard.AttributePrefix + handleKey

	operatorClient = 90 // the client number of the writes that clean up and that probe values
)

// simHandles has the attributes that clients write. Case matters in a handle, and the last one is not a string.
var simHandles = []string{"", `{"handle":null}`, `{"handle":"ada"}`, `{"handle":"Ada"}`, `{"handle":7}`}

// uniquePlan is the part of a plan that concerns constraints. It is zero in runs without them. Durations are in
// nanoseconds.
type uniquePlan struct {
	fields int   // 1 for only the email, 2 for the handle too, 4 with arrays
	emails int   // how many of simEmails are in use
	every  int64 // maximum time between two commands of the operator
	drops  int   // percentage of those that drop the constraint
	learn  int64 // maximum time until a node acts on a change of the constraints
	sweep  int64 // maximum time between two sweeps on a node
	stall  int64 // maximum duration of a job's stall between two steps
	stalls int   // percentage of steps that stall
	deaths int   // percentage of a write's steps at which its gateway dies

	resubscribe int64 // maximum time until a gateway catches up with some node
	handsOver   bool  // some writes wait with their tokens while their shard's leader stops, which random stalls rarely do
	options     bool  // see withUniqueOptions
}

// simUnique is the state of a run with constraints.
type simUnique struct {
	users   [][]string // by shard: ids that hash to it
	writes  int        // how many the operator has made
	lookups []simLookup

	claims map[string][]*simOp // by reservation: the steps that have asked for it

	since       int64                     // the checks begin at this time, which is after any accepted loss
	committedAt map[[3]uint64]int64       // by shard, epoch and LSN: when a leader first could reveal the entry
	index       uint64                    // of the latest cluster state that any node has applied
	checks      map[string]*simFieldCheck // by field
	promises    []simPromise
	latest      []shard.Constraint // in the state of index
}

// planUnique gives a run constraints, if its options ask for them.
func planUnique(o options, seed uint64, p plan) plan {
	if !o.has(withUnique | withUniqueOptions | withUniqueArrays) {
		return p
	}

	rng := rand.New(rand.NewPCG(seed, 67))
	p.unique = uniquePlan{
		fields: 1 + rng.IntN(2),
		emails: []int{3, 5, 7}[rng.IntN(3)],
		every:  []int64{60 * ms, 200 * ms}[rng.IntN(2)],
		drops:  []int{0, 10, 50}[rng.IntN(3)],
		learn:  []int64{ms, 30 * ms, 150 * ms}[rng.IntN(3)],
		sweep:  []int64{20 * ms, 200 * ms, 2000 * ms}[rng.IntN(3)],
		stall:  []int64{10 * ms, 60 * ms, 300 * ms}[rng.IntN(3)],
		stalls: []int{3, 20}[rng.IntN(2)],
		deaths: []int{0, 3, 15}[rng.IntN(3)],
	}
	if p.single { // requests must meet their budget
		p.unique.learn, p.unique.stalls, p.unique.deaths = ms, 0, 0
		p.unique.sweep = max(p.unique.sweep, 200*ms)
	} else {
		p.clients += 3
		p.duplicates, p.lostResponses = p.duplicates/3, p.lostResponses/3 // or few jobs would get through all steps
	}
	p.unique.resubscribe, p.unique.handsOver = 30*ms, seed%32 == 0 && p.script == ""
	if p.unique.handsOver {
		p.unique.drops, p.unique.learn = 0, ms
	}
	if seed%32 == 16 { // lookups go on long after a drop has begun
		p.unique.every, p.unique.drops, p.unique.learn, p.unique.resubscribe = 600*ms, 70, 250*ms, 500*ms
	}
	if p.command != "" || seed%4 == 1 { // a disaster needs a verified constraint, and the latency bound a stable one
		p.unique.drops = 0
	}

	p.unique.options = o.has(withUniqueOptions)
	if o.has(withUniqueArrays) {
		p.unique.fields = 4
		if p.single { // with four fields, some constraint would be changing during most faults
			p.unique.drops = 0
		}
	}

	// A reservation can name all users that share its value.
	if p.layout.Shards > shard.MaxOwners {
		p.layout.Shards = p.layout.Nodes
	}
	p.keys, p.reads = shard.MaxOwners/p.layout.Shards, min(p.reads, 0.3)

	p.diverges, p.outage = false, 0
	p.budget = min(max(p.budget, raceBudget), 1200*ms) // see budgetOf

	return p
}

func (w *simWorld) hasUnique() bool { return w.plan.unique != uniquePlan{} }

func (w *simWorld) uniqueFields() []string {
	return []string{shard.EmailField, handleField, phoneField, loginsField}[:w.plan.unique.fields]
}

// newSimUnique returns the state with which a run begins.
func newSimUnique(p *plan) simUnique {
	u := simUnique{users: make([][]string, p.layout.Shards), committedAt: map[[3]uint64]int64{},
		checks: map[string]*simFieldCheck{}, claims: map[string][]*simOp{}}

	for i := 0; slices.ContainsFunc(u.users, func(ids []string) bool { return len(ids) < p.keys }); i++ {
		id := fmt.Sprint("u", i)
		s, _ := shard.ShardOf(p.layout, id)
		u.users[s] = append(u.users[s], id)
	}

	return u
}

// usersOf returns the records that are not reservations. The result must not be modified.
func usersOf(records map[string]shard.Record) map[string]shard.Record {
	for id := range records {
		if shard.IsReservation(id) {
			users := maps.Clone(records)
			maps.DeleteFunc(users, func(id string, _ shard.Record) bool { return shard.IsReservation(id) })
			return users
		}
	}

	return records
}

// startUnique starts the operator, the lookups, and the gateways' subscriptions. Users can come to share values before
// the first constraint is created.
func (w *simWorld) startUnique() {
	w.after(w.delay(200*ms), w.changeConstraints)
	w.lookUpValues()
	for _, g := range w.gateways {
		w.resubscribe(g)
	}
}

// resubscribe lets a gateway learn some node's cluster state at random intervals, as it does when it reconnects.
func (w *simWorld) resubscribe(g *simGateway) {
	n := w.nodes[w.rng.IntN(len(w.nodes))]
	if n.up && !n.paused && !w.cut[n.number][len(w.nodes)+g.number] && n.gate != nil {
		g.learn(n.gate.views, g.topology)
		g.learnConstraints(n.gate.constraints)
	}

	w.after(w.delay(w.plan.unique.resubscribe), func() { w.resubscribe(g) })
}

func (g *simGateway) learnConstraints(c shard.Constraints) {
	if c.Revision > g.constraints.Revision {
		g.constraints = c
	}
}

// learnCluster makes a node act on a cluster state, and report its constraints to the gateways. That may be late, but
// never later than the node's replicas learn the state's views.
func (w *simWorld) learnCluster(n *simNode, state views.State) {
	adopt := func() {
		if state.Index <= n.adopted {
			return
		}

		// The node's own jobs use its place in the network.
		n.adopted = state.Index
		n.gate = &simGateway{number: n.number - len(w.nodes), views: state.Views, constraints: state.Constraints}
		if state.Constraints.Revision > 0 {
			n.cluster = &replica.Cluster{Constraints: state.Constraints, Views: state.Views}
		}

		for _, g := range w.gateways {
			if !w.cut[n.number][len(w.nodes)+g.number] && !w.chance(w.plan.lostViews) {
				w.after(w.delay(w.plan.unique.learn), func() { g.learnConstraints(state.Constraints) })
			}
		}
	}

	if n.gate == nil || !slices.Equal(n.gate.views, state.Views) {
		adopt()
		return
	}
	w.on(n, w.delay(w.plan.unique.learn), adopt)
}

// drawUnique gives a request a user that hashes to its shard, and values that other users want too.
func (w *simWorld) drawUnique(op *simOp) {
	c := &op.change
	c.ID = w.unique.users[op.shard][w.rng.IntN(w.plan.keys)]
	c.Fields, c.Created = c.Fields&(shard.HasName|shard.HasEmail|shard.HasGroup), 0
	c.Email, c.Attributes = simEmails[w.rng.IntN(w.plan.unique.emails)], ""

	if w.chance(30) {
		c.Op = shard.Replace
	}
	if w.plan.unique.fields > 1 && c.Op != shard.Delete {
		c.Attributes = simHandles[w.rng.IntN(len(simHandles)-w.rng.IntN(2))]
	}
	if w.plan.unique.options {
		c.Group = int64(w.rng.IntN(2))
		if c.Attributes != "" && w.chance(30) {
			c.Attributes = `{"handle":"` + simAccented[w.rng.IntN(2)] + `"}`
		}
	}
	if w.options.has(withUniqueArrays) && c.Op != shard.Delete {
		c.Attributes = w.drawLogins(c.Attributes)
	}
	if c.Op == shard.Update && c.Attributes != "" {
		c.Fields |= shard.HasAttributes
	}
}

// changeConstraints acts as the operator. Once the load has ended, it only helps the checks to finish.
func (w *simWorld) changeConstraints() {
	w.after(20*ms+w.delay(w.plan.unique.every), w.changeConstraints)

	all := w.newest().Constraints
	for _, field := range w.uniqueFields() {
		field = w.drawConstraint(&all, field)
		c := shard.ConstraintOn(&all, field)
		conflicts := w.conflictsOf(c)

		switch {
		case !w.loadEnded && c.State != 0 && w.chance(w.plan.unique.drops):
			w.proposeEntry(1, views.DropEntry(all.Revision, field))
		case !w.loadEnded && (c.State == 0 || c.State == shard.Dropping) && w.chance(70):
			w.proposeEntry(1, views.CreateEntry(all.Revision, field))
		case len(conflicts) > 0 && !w.anyLost():
			w.counters["unique: a check is repeated after a clean-up"]++
			for _, id := range conflicts {
				w.operatorWrite(shard.Change{Op: shard.Replace, ID: id})
			}
			w.proposeEntry(20*ms, views.CreateEntry(all.Revision, field))
		}
	}
}

// proposeEntry asks a random node to propose a Raft entry, within the given time.
func (w *simWorld) proposeEntry(within int64, entry []byte) {
	n := w.nodes[w.rng.IntN(len(w.nodes))]
	for n.spare {
		n = w.nodes[w.rng.IntN(len(w.nodes))]
	}
	w.on(n, w.delay(within), func() { w.stepService(n, &views.Event{Kind: views.ProposalAsked, Entry: entry}) })
}

// operatorWrite starts a write of the operator.
func (w *simWorld) operatorWrite(c shard.Change) *simOp {
	w.unique.writes++
	c.Request = shard.RequestID{operatorClient, byte(w.unique.writes), byte(w.unique.writes >> 8), 1}
	s, _ := shard.ShardOf(w.plan.layout, c.ID)

	op := &simOp{client: operatorClient, shard: s, change: c, invoked: w.now, floor: w.acked[s]}
	w.ops = append(w.ops, op)
	w.startWrite(op, w.gateways[w.rng.IntN(len(w.gateways))])

	return op
}

// constraintsSettled returns "" if every constraint is verified and known everywhere, and otherwise what is missing.
func (w *simWorld) constraintsSettled() string {
	all := w.newest().Constraints
	if w.anyLost() {
		return ""
	}

	for _, c := range all.List {
		if c.State != shard.Verified {
			return fmt.Sprintf("the constraint %+v is neither verified nor dropped", c)
		}
	}
	for _, n := range w.nodes {
		if !n.spare && (n.gate == nil || n.gate.constraints.Revision != all.Revision) {
			return fmt.Sprintf("node %d has yet to learn the constraints", n.number)
		}
	}

	return ""
}

// probeValues checks that a cluster that has recovered blocks no value: one user takes each value in turn. The write
// must get a response, and verifyUnique checks that a rejection is justified.
func (w *simWorld) probeValues() {
	if !w.hasUnique() || w.failure != "" || w.anyLost() {
		return
	}

	w.plan.lostResponses, w.plan.duplicates, w.plan.budget = 0, 0, 3000*ms
	id := w.unique.users[w.rng.IntN(w.plan.layout.Shards)][0]
	var changes []shard.Change
	for _, email := range simEmails[1:w.plan.unique.emails] {
		changes = append(changes, shard.Change{Op: shard.Replace, ID: id, Email: email})
	}
	if w.plan.unique.fields > 1 {
		for _, attributes := range simHandles {
			changes = append(changes, shard.Change{Op: shard.Replace, ID: id, Attributes: attributes})
		}
	}
	if w.options.has(withUniqueArrays) {
		for i, login := range simLogins {
			changes = append(changes, shard.Change{Op: shard.Replace, ID: id, Attributes: `{"logins":["` + login + `"]}`},
				shard.Change{Op: shard.Replace, ID: id, Attributes: fmt.Sprintf(`{"phone":"%d"}`, i)})
		}
	}

	for _, c := range changes {
		w.awaitWrite(w.operatorWrite(c))
	}
	if w.options.has(withUniqueArrays) && w.plan.single { // other runs have no latency budget
		w.raceForValues()
	}
	w.settle()
}

// awaitWrite runs a healthy cluster until a write has its response.
func (w *simWorld) awaitWrite(op *simOp) {
	for w.failure == "" && op.respondedAt == 0 && !w.anyLost() {
		if w.until(w.now + 5*ms); w.now > op.invoked+w.plan.budget {
			w.fail("R68: a value is blocked: the write %+v gets no response from a healthy cluster", op.change)
		}
	}
}
