package sim

import (
	"strings"
	"testing"

	"tandem/shard"
)

// exemption is a situation in which a check does not apply, because the product promises nothing there. Each covers one
// request or one shard.
type exemption string

// Requests that may exceed their latency budget after a single fault.
const (
	lateInStall    exemption = "late: all disks have stalled, or all CPUs are saturated"
	lateRejection  exemption = "late: a rejection by a shard with a slow disk"
	lateInCutover  exemption = "late: a request waits for a cutover and a fault"
	lateAtStart    exemption = "late: a fault keeps a new cluster's node from learning its views"
	lateConstraint exemption = "late: the constraints change during a fault"
	lateAfterRace  exemption = "late: a write loses a race for a unique value"
	lateSteps      exemption = "late: the steps for a unique value wait for a slow or stalled disk"
)

// Shards that may be on one disk without an operator's consent. Only the first may follow a single fault.
const (
	aloneAfterLoss   exemption = "one disk: a replica's data is lost"
	aloneAfterFaults exemption = "one disk: one of many faults has destroyed a replica or a suffix"
	aloneAtLimit     exemption = "one disk: a suffix exceeds the witness's limits"
	aloneForSnapshot exemption = "one disk: the backup has an abandoned write, and needs a snapshot"
)

// Shards whose logs are not checked at the end.
const (
	corruptCopies  exemption = "no log: both replicas are corrupt, or the only complete one"
	wipedCopy      exemption = "no log: the only complete replica is wiped"
	unusableSuffix exemption = "no log: the leader's data is lost, and the backup cannot use the suffix"
	staleTakeover  exemption = "no log: a copy younger than 10 s takes over before it can be compared"
	divergence     exemption = "no log: the replicas were made to differ"
)

// Shards that are exempt from some checks.
const (
	strandedBackup exemption = "no repair: the backup's new store must wait for an operator"
	highBase       exemption = "no takeover: a restarted leader cannot give the witness what its backup lacks"
	silentLoss     exemption = "no check of the disks: one has silently lost writes"
	acceptedLoss   exemption = "no earlier history: an operator has accepted a loss"
	unnoticedLoss  exemption = "no R74: the better copy has only just been destroyed"
)

// maxShare has the max percentage of a mode's runs that may use each exemption: with witnesses, as in the product,
// and without them. It refers to the runs of the same kind, with one fault or with many.
// Each is about twice the highest share that a long search shows.
var maxShare = map[exemption]struct{ product, other float64 }{
	lateInStall:      {5, 13},
	lateRejection:    {0.5, 1},
	lateInCutover:    {1, 1},
	lateAtStart:      {0.5, 0.5},
	lateConstraint:   {3, 3},
	lateAfterRace:    {16, 16},
	lateSteps:        {2, 4},
	aloneAfterLoss:   {28, 28},
	aloneAfterFaults: {80, 0},
	aloneAtLimit:     {16, 0},
	aloneForSnapshot: {20, 0},
	corruptCopies:    {2, 9},
	wipedCopy:        {0.5, 6},
	unusableSuffix:   {0.5, 0.5},
	staleTakeover:    {0.5, 1},
	divergence:       {2, 8},
	strandedBackup:   {0.5, 6},
	highBase:         {10, 2},
	silentLoss:       {24, 24},
	acceptedLoss:     {22, 50},
	unnoticedLoss:    {0.5, 0.5},
}

// limitOf returns the max percentage of the runs with the given options that may use an exemption.
func limitOf(e exemption, o options) float64 {
	if (e == acceptedLoss || e == aloneAfterFaults) && o.has(lastCopy) { // nearly every script destroys data
		return 100
	}
	if e == acceptedLoss && o.has(withSlowness) { // a repair takes longer, so the next fault more often meets it
		return 40
	}
	if o.has(noWitness | static) {
		return maxShare[e].other
	}

	return maxShare[e].product
}

// exempt records that the run has used an exemption.
func (w *simWorld) exempt(e exemption) {
	if !w.exemptions[e] {
		w.tracef("EXEMPTION %s", e)
	}
	w.exemptions[e] = true
}

// writeOff ends the checks of shard s.
func (w *simWorld) writeOff(s int, e exemption) {
	w.exempt(e)
	w.writtenOff[s] = e
}

// lossOf returns why shard s has had more faults than the protocol tolerates, or "" if it has not.
func (w *simWorld) lossOf(s int) exemption {
	switch v := w.newest().Views[s]; {
	case w.recovery != nil: // the operator must find a way out
		return ""
	case w.writtenOff[s] != "":
		return w.writtenOff[s]
	case w.orphaned(s):
		return corruptCopies
	case shard.Alone(v) && w.hasNewStore(v.Leader): // it was wiped while that view was being decided
		return wipedCopy
	}

	return ""
}

// anyLost reports whether lossOf names a loss for some shard. What needs all shards then cannot finish: a change of the
// nodes, the check of a constraint, and a consumer's catch-up.
func (w *simWorld) anyLost() bool {
	for s := range w.plan.layout.Shards {
		if w.lossOf(s) != "" {
			return true
		}
	}

	return false
}

func (w *simWorld) hasNewStore(node int) bool {
	return shard.StoreOf(w.nodes[node].member) != shard.StoreOf(memberOf(w.newest(), node))
}

// isStranded reports whether a node's new store may not join, because its old one led a shard that is lost (rule R49).
func (w *simWorld) isStranded(node int) bool {
	for s, v := range w.newest().Views {
		if v.Leader == node && !v.InSync && w.hasNewStore(node) && w.lossOf(s) != "" {
			return true
		}
	}

	return false
}

func TestExemptionCoversOnlyItsShard(t *testing.T) {
	for damaged, want := range []string{"", "shard 1: the replicas differ"} {
		w := runSim(run{product, 1}, nil, -1)
		w.writeOff(0, staleTakeover)
		w.nodes[w.newest().Views[damaged].Backup].disk.shards[damaged].last++

		if w.verify(); !strings.Contains(w.failure, want) || (want == "") != (w.failure == "") {
			t.Errorf("shard 0 is exempt and shard %d damaged: got the failure %q, want %q", damaged, w.failure, want)
		}
	}
}

func TestCommonExemptionFails(t *testing.T) {
	for used, want := range map[int]int{1: 0, 20: 1} {
		report := newReport()
		for i := range 200 {
			w := &simWorld{exemptions: map[exemption]bool{}}
			if i < used {
				w.exempt(wipedCopy)
			}
			report.add(w)
		}

		if _, common := report.exemptionLines(); len(common) != want {
			t.Errorf("%d of 200 runs are exempt: got the failures %q, want %d", used, common, want)
		}
	}
}

// Random faults hardly ever come as early as this exemption needs.
func TestExemptionOfANewCluster(t *testing.T) {
	used := 0
	for seed := uint64(61); seed < 400 && used == 0; seed += 2 {
		w := newSim(run{product, seed}, nil, -1)
		if w.plan.noisy {
			continue
		}

		w.plan.faults, w.plan.length = []fault{stall}, 600*ms
		w.after(ms, func() {
			w.when(func() bool { return !w.nodes[1].service.CatchingUp }, func() {
				w.injectedAt = w.now
				w.inject(stall, 0, 1, "")
			})
		})
		if w.run(); w.failure != "" {
			t.Errorf("seed %d: %s", seed, w.failure)
		}
		if w.exemptions[lateAtStart] {
			used++
		}
	}
	if used == 0 {
		t.Errorf("no run needs the exemption %q", lateAtStart)
	}
}
