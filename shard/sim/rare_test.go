package sim

import (
	"flag"
	"slices"
	"testing"

	slowtest "tandem/internal/slow"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/views"
)

var simRare = flag.Uint64("sim.rare", 0, "how many variants TestSimRareSituations tries if a seed misses its situation")

// rare is a situation that few runs reach, and in which the product or the simulator once failed. It is also the name
// of its counter. A fix that a planted bug guards needs none.
type rare string

const (
	displacerLosesRaft   rare = "a store that displaced another loses its Raft state"
	repairOfDeposed      rare = "a repair reports its result after its leader was deposed"
	corruptBeforeCommand rare = "a shard has no intact copy before a command begins"
	takeoverMeetsItself  rare = "a reservation's takeover meets its own earlier attempt"
	lossOnAddedNode      rare = "a node restarts after a loss was accepted on an added node"
	emptySuffixReturns   rare = "a corrupt WAL brings an empty suffix back"
	strandedWithoutViews rare = "a node that may not join knows no views"
	jobOutlastsLoad      rare = "a node's job outlasts the load of a run with consumers"
	corruptAsFormerGoes  rare = "both new replicas become corrupt as the former one goes"
	nearlyFullBlocker    rare = "a node is nearly full after a healing, and blocks an operation"
	fullBlocker          rare = "a node is full after a healing, and blocks an operation"
	leftoverOnWitness    rare = "a learner with a leftover copy is also the witness"
	stepsAfterStall      rare = "a write of unique values is late after the takeover from a stalled disk"
	manyWitnessedBatches rare = "many batches of writes end while a shard has a witness"
	emptiedSuffixOnDisk  rare = "an empty suffix is dropped while a slow disk still has the one before"
	copyBeforeRecovery   rare = "a node has a stale copy from before a recovery"
)

// rareRuns has a run for each situation.
var rareRuns = map[rare]run{
	displacerLosesRaft:   {options: product, seed: 218},
	repairOfDeposed:      {options: withResize, seed: 292733975779219526},
	corruptBeforeCommand: {options: noWitness, seed: 202661983231696826},
	takeoverMeetsItself:  {options: withUniqueArrays, seed: 31525197391593591},
	lossOnAddedNode:      {options: withRecovery, seed: 117093590311692286},
	emptySuffixReturns:   {options: product, seed: 35586},
	strandedWithoutViews: {options: noWitness, seed: 189151184349561068},
	jobOutlastsLoad:      {options: withFeed | withIndex | withAttributes | withUnique, seed: 72059435696546978},
	corruptAsFormerGoes:  {options: lastCopy, seed: 499},
	nearlyFullBlocker:    {options: withHealing, seed: 153124263358814344},
	fullBlocker:          {options: withHealing, seed: 158684},
	leftoverOnWitness:    {options: withResize, seed: 13512601950923550},
	stepsAfterStall:      {options: withUniqueArrays, seed: 562949953421312169},
	manyWitnessedBatches: {options: withUniqueArrays, seed: 27021597764223012},
	emptiedSuffixOnDisk:  {options: slow, seed: 409827566090715212},
	copyBeforeRecovery:   {options: product, seed: 24378},
}

// TestSimRareSituations requires that each recorded run passes, and still reaches its situation. A change of the
// protocol alters the runs. With -sim.rare, the test then looks for new seeds among the variants of the recorded ones.
func TestSimRareSituations(t *testing.T) {
	slowtest.Test(t, "it runs a seed for each situation")
	for situation, recorded := range rareRuns {
		t.Run(string(situation), func(t *testing.T) {
			if reaches(t, recorded, situation) {
				return
			}
			t.Errorf("seed %d does not reach the situation; -sim.rare=1000 looks for another", recorded.seed)

			for variant := range *simRare {
				other := run{options: recorded.options, seed: recorded.seed%variantStride + variant*variantStride}
				if reaches(t, other, situation) {
					t.Fatalf("seed %d reaches it; record that in rareRuns", other.seed)
				}
			}
		})
	}
}

// reaches reports whether a run counts a situation. It fails the test if the run fails.
func reaches(t *testing.T, r run, situation rare) bool {
	t.Helper()
	report := newReport().runSeeds(r, 1, 1)
	for _, failure := range report.failures {
		t.Error(failure)
	}

	return report.counters[situation.counter()] > 0
}

func (r rare) counter() string { return "rare: " + string(r) }

// countRare counts a situation if it is reached.
func (w *simWorld) countRare(situation rare, reached bool) { w.count(situation.counter(), reached) }

// countingLosses wraps the rule for accepted losses. Only a start reads one against a state that lacks its node: that
// of the Raft snapshot.
func (w *simWorld) countingLosses(rule views.EntryRule) views.EntryRule {
	apply := rule.Apply
	rule.Apply = func(state views.State, numbers []uint64) (views.State, error) {
		keptNode := numbers[2] // after the shard and the epoch
		w.countRare(lossOnAddedNode, keptNode >= uint64(len(state.Members)))

		return apply(state, numbers)
	}

	return rule
}

// countBlocker counts the removal of node n during the operation in t, if that was allowed only because n has no
// replicas (rule R76). up is indexed by node.
func (w *simWorld) countBlocker(n *simNode, t shard.Topology, up []bool) {
	operation := t.Operation
	isOrdinary := operation.Kind != shard.NoOperation && operation.Kind != shard.Rebalance && !operation.Cancelled
	isEstablished := up[n.number] && t.Slots[n.number].Status != shard.SlotJoining
	hasReplicas := slices.ContainsFunc(w.newest().Views, func(v shard.View) bool { return shard.HasRole(v, n.number) })

	if w.plan.heals && isOrdinary && isEstablished && !hasReplicas {
		w.countRare(nearlyFullBlocker, n.cramped)
		w.countRare(fullBlocker, n.disk.full)
	}
}

// countBatch counts a batch of writes of a shard with a witness. Its leader renews each alarm, so the run could
// exceed maxEvents if each of so many batches set one.
func (w *simWorld) countBatch(r *replica.State) {
	const batches, many = "witness: writes are batched", 4500
	if r.Witness != nil {
		w.counters[batches]++
		w.countRare(manyWitnessedBatches, w.counters[batches] == many)
	}
}
