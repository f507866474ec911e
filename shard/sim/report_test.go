package sim

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
	"time"
)

// simReport summarises a set of runs.
type simReport struct {
	runs, singles  int // all runs, and those with a single fault
	requests, open int
	took           time.Duration
	virtual        int64
	counters       map[string]int
	exemptions     map[exemptionUse]int // how many runs have used each
	slowest        map[string]int64     // by fault: the highest request latency in its single-fault runs, in ns
	failures       []string
}

type exemptionUse struct {
	exemption
	single bool    // in a run with a single fault
	limit  float64 // see limitOf
}

func newReport() *simReport {
	return &simReport{counters: map[string]int{}, exemptions: map[exemptionUse]int{}, slowest: map[string]int64{}}
}

// add records a finished run.
func (r *simReport) add(w *simWorld) {
	r.runs++
	r.virtual += w.now
	r.requests += len(w.ops)
	for _, op := range w.ops {
		if op.respondedAt == 0 {
			r.open++
		}
	}
	for what, n := range w.counters {
		r.counters[what] += n
	}
	for e := range w.exemptions {
		r.exemptions[exemptionUse{e, w.plan.single, limitOf(e, w.options)}]++
	}
	if w.plan.single {
		r.singles++
		f := string(w.plan.faults[0])
		r.slowest[f] = max(r.slowest[f], w.slowest)
	}
	if w.failure != "" {
		r.failures = append(r.failures,
			fmt.Sprintf("seed %d %s\n    to replay it step by step: go test ./shard/sim -v -run 'TestSimReplay$' "+
				"-sim.with=%s -sim.seed=%d -sim.trace", w.seed, w.failure, w.options, w.seed))
	}
}

// isSelected reports whether a run fits -sim.fault and -sim.clocks.
func isSelected(r run) bool {
	p, _, _ := planOf(r)
	if *simClocks && p.clocks.every == 0 {
		return false
	}

	return *simFault == "" || p.single && p.faults[0] == fault(*simFault)
}

// runSeeds adds runs to the report, on all CPUs, until all are done, -sim.failures have failed, or the time of
// -sim.seconds is over.
func (r *simReport) runSeeds(first run, count, stride uint64) *simReport {
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // runs allocate a lot of short-lived garbage
	began := time.Now()
	next := uint64(0)
	var lock sync.Mutex
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			lock.Lock()
			defer lock.Unlock()
			for next < count && len(r.failures) < *simFailures && hasTimeLeft() {
				one := run{first.options, first.seed + next*stride}
				next++
				if !isSelected(one) {
					continue
				}
				lock.Unlock()
				w := runSim(one, nil, -1)
				lock.Lock()
				r.add(w)
			}
		})
	}
	workers.Wait()
	r.took += time.Since(began)

	return r
}

var processBegan = time.Now()

func hasTimeLeft() bool { return *simSeconds == 0 || time.Since(processBegan).Seconds() < *simSeconds }

// log logs the report, and fails the test if any run failed.
func (r *simReport) log(t *testing.T) *simReport {
	t.Helper()
	t.Logf("%d seeds in %.1f s: %v of simulated time, %d requests, %d of them without a response", r.runs,
		r.took.Seconds(), time.Duration(r.virtual).Round(time.Second), r.requests, r.open)
	used, _ := r.exemptionLines()
	for _, line := range used {
		t.Log("  exemption " + line)
	}
	for _, f := range r.failures {
		t.Error(f)
	}

	return r
}

// logSituations logs how often each situation occurred.
func (r *simReport) logSituations(t *testing.T) *simReport {
	t.Helper()
	for _, what := range sortedKeys(r.counters) {
		t.Logf("  %8d × %s", r.counters[what], what)
	}
	for _, f := range sortedKeys(r.slowest) {
		t.Logf("  slowest request with the single fault %q: %d ms", f, r.slowest[f]/ms)
	}

	return r
}

// exemptionLines describes the exemptions that were used, and those that were used too often.
func (r *simReport) exemptionLines() (used, common []string) {
	for use, n := range r.exemptions {
		runs, kind := r.runs-r.singles, "many faults"
		if use.single {
			runs, kind = r.singles, "one fault"
		}

		line := fmt.Sprintf("%q in %d of %d runs with %s (limit %g%%)", use.exemption, n, runs, kind, use.limit)
		used = append(used, line)
		if float64(n) > 3+use.limit/100*float64(runs) { // a few uses in a small sample prove nothing
			common = append(common, line)
		}
	}
	slices.Sort(used)

	return used, common
}

// limitExemptions fails the test if an exemption is common. The seeds must not have been chosen for their plans.
func (r *simReport) limitExemptions(t *testing.T) {
	t.Helper()
	if *simClocks {
		return
	}

	_, common := r.exemptionLines()
	for _, line := range common {
		t.Error("an exemption has become common: " + line)
	}
}

// require fails the test unless each situation has occurred.
func (r *simReport) require(t *testing.T, prefix string, situations ...string) {
	t.Helper()
	for _, what := range situations {
		if r.counters[prefix+what] == 0 {
			t.Errorf("no run counted %q", prefix+what)
		}
	}
}
