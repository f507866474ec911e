package sim

import (
	"flag"
	"fmt"
	"hash/fnv"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/shard"
)

var (
	simSeed        = flag.Int64("sim.seed", 1795560086, "the seed that TestSimReplay runs")
	simTrace       = flag.Bool("sim.trace", false, "make TestSimReplay print every step")
	simOnly        = flag.Int("sim.shard", -1, "make TestSimReplay print only the steps of this shard's replicas")
	simSeeds       = flag.Uint64("sim.seeds", 20, "how many seeds TestSimMany runs")
	simFrom        = flag.Uint64("sim.from", 0, "the first seed that TestSimMany runs")
	simFailures    = flag.Int("sim.failures", 5, "stop TestSimMany after this many failures")
	simSingle      = flag.Bool("sim.single", false, "run only seeds that inject a single fault")
	simMany        = flag.Bool("sim.many", false, "run only seeds that inject many faults")
	simResize      = flag.Bool("sim.resize", false, "run the seeds in which nodes are added, drained and replaced")
	simWitness     = flag.Bool("sim.witness", false, "run the seeds in which leaders name witnesses")
	simFeed        = flag.Bool("sim.feed", false, "run the seeds that have consumers of the change feed")
	simIndex       = flag.Bool("sim.index", false, "run the seeds in which indexes are created, queried and dropped")
	simAttributes  = flag.Bool("sim.attributes", false, "run the seeds in which clients write attributes and replace users")
	simWithOptions = flag.Bool("sim.options", false, "use the seeds whose unique constraints have options")
	simConstraints = flag.Bool("sim.unique", false, "run the seeds in which clients race for unique values")
	simLatest      = flag.Bool("sim.latest", false, "run the seeds that activate the latest protocol version")
	simRecover     = flag.Bool("sim.recovery", false, "run the seeds in which an operator recovers from lasting faults")
	simZones       = flag.Bool("sim.zones", false, "run the seeds in which a zone is lost")
	simStride      = flag.Uint64("sim.stride", 0, "the distance between seeds; 32 from seed 26 selects the runs with an operator's command")
	simVariants    = flag.Bool("sim.variants", false, "run the variants of the first seed: the same plan with different random draws")
	simFault       = flag.String("sim.fault", "", "run only single-fault seeds that inject the fault with this name")
	simSeconds     = flag.Float64("sim.seconds", 0, "stop starting runs in TestSimMany after this many seconds; 0 for no limit")
)

// simReport summarises a set of runs.
type simReport struct {
	runs, requests, open int
	virtual              int64
	counters             map[string]int
	slowest              map[string]int64 // by fault: the highest request latency in its single-fault runs, in ns
	failures             []string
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
	if w.plan.single {
		f := string(w.plan.faults[0])
		r.slowest[f] = max(r.slowest[f], w.slowest)
	}
	if w.failure != "" {
		r.failures = append(r.failures,
			fmt.Sprintf("seed %d %s\n    to replay it step by step: go test ./shard/sim -v -run 'TestSimReplay$' "+
				"-sim.seed=%d -sim.trace", w.seed, w.failure, w.seed))
	}
}

// matchesFault reports whether seed is a single-fault run of f. Every seed matches an empty f.
func matchesFault(seed uint64, f fault) bool {
	if f == "" {
		return true
	}
	seed &^= latestSeeds
	p := planOf(seed, rand.New(rand.NewPCG(seed, 17)), rand.New(rand.NewPCG(seed, 23)))
	return p.single && p.faults[0] == f
}

// runSeeds runs seeds on two goroutines until all are done, the time limit expires, or maxFailures have failed.
func runSeeds(from, count, stride uint64, limit time.Duration, maxFailures int) simReport {
	report := simReport{counters: map[string]int{}, slowest: map[string]int64{}}
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // runs allocate a lot of short-lived garbage
	began := time.Now()
	next := uint64(0)
	var lock sync.Mutex
	var workers sync.WaitGroup
	for range 2 {
		workers.Go(func() {
			lock.Lock()
			defer lock.Unlock()
			for next < count && len(report.failures) < maxFailures && (limit == 0 || time.Since(began) < limit) {
				seed := from + next*stride
				next++
				if !matchesFault(seed, fault(*simFault)) {
					continue
				}
				lock.Unlock()
				w := runSim(seed, nil, -1)
				lock.Lock()
				report.add(w)
			}
		})
	}
	workers.Wait()
	return report
}

// log logs the report, and fails the test if any run failed. If kinds is set, it also logs how often each situation
// occurred.
func (r *simReport) log(t *testing.T, took time.Duration, kinds bool) {
	t.Helper()
	rate, virtual := float64(r.runs)/took.Seconds(), time.Duration(r.virtual)
	t.Logf("%d seeds in %.1f s: %.0f seeds/s; %v of simulated time (%.0f times real time), %d requests, %d of them without a response", r.runs, took.Seconds(), rate,
		virtual.Round(time.Second), virtual.Seconds()/took.Seconds(), r.requests, r.open)
	if kinds {
		for _, what := range sortedKeys(r.counters) {
			t.Logf("  %8d × %s", r.counters[what], what)
		}
	}
	for _, f := range sortedKeys(r.slowest) {
		t.Logf("  slowest request with the single fault %q: %d ms", f, r.slowest[f]/ms)
	}
	for _, f := range r.failures {
		t.Error(f)
	}
}

// TestSim runs a fixed set of seeds, and then new ones derived from the current time.
func TestSim(t *testing.T) {
	fixed, fresh := uint64(80), 4*time.Second
	if testing.Short() {
		fixed, fresh = 30, time.Second
	}
	began := time.Now()
	report := runSeeds(0, fixed, 1, 0, 1)
	report.log(t, time.Since(began), false)
	from := uint64(time.Now().UnixMilli())*1000&^uniqueSeeds | latestSeeds // the date must not switch constraints on
	t.Logf("new seeds, starting at %d", from)
	began = time.Now()
	report = runSeeds(from, 1000, 1, fresh, 1)
	report.log(t, time.Since(began), false)
	for _, first := range []uint64{resizeSeeds, witnessSeeds} {
		began = time.Now()
		report = runSeeds(first+from%(recoverySeeds-witnessSeeds), 1000, 1, fresh/2, 1)
		report.log(t, time.Since(began), false)
	}
	for _, kind := range []uint64{indexSeeds, indexSeeds | resizeSeeds, indexSeeds | witnessSeeds} {
		began = time.Now()
		report = runSeeds(kind|from%indexSeeds, 1000, 1, fresh/8, 1)
		report.log(t, time.Since(began), false)
	}
}

// TestSimFeeds runs consumers of the change feed through ordinary faults, moves and witnesses.
func TestSimFeeds(t *testing.T) {
	for first, count := range map[uint64]uint64{0: 16, resizeSeeds: 4, witnessSeeds: 4} {
		began := time.Now()
		report := runSeeds(first|feedSeeds, count, 1, 0, 1)
		report.log(t, time.Since(began), false)
		if report.counters["feed: write delivered"] == 0 {
			t.Errorf("the seeds from %d delivered no write", first|feedSeeds)
		}
	}
}

// TestSimEventLogs runs consumers that are too far behind for the request-id window.
func TestSimEventLogs(t *testing.T) {
	began := time.Now()
	report := runSeeds(feedSeeds+eventLogSeeds+19, 2, 1, 0, 1) // the second of these two seeds has many snapshots
	report.log(t, time.Since(began), false)

	for _, what := range []string{"event log: event read", "event log: a chunk is sent with a snapshot"} {
		if report.counters[what] == 0 {
			t.Errorf("no run counted %q", what)
		}
	}
}

// TestSimIndexes checks that a few fixed seeds reach the situations that the rules for indexes are about.
func TestSimIndexes(t *testing.T) {
	began := time.Now()
	report := runSeeds(indexSeeds, 10, 2, 0, 1)
	report.log(t, time.Since(began), false)

	for _, what := range []string{"query by email", "query by group", "task clear", "a task is outdated",
		"entries follow a backfill's scan", "an entry without the old values makes it stale", "record derived from a snapshot"} {
		if report.counters["index: "+what] == 0 {
			t.Errorf("no run counted %q", what)
		}
	}

	if last := simEmails[len(simEmails)-2:]; shard.EmailHash(last[0]) != shard.EmailHash(last[1]) {
		t.Errorf("the emails %q have different hashes, want a collision", last)
	}
}

// TestSimAttributes runs attributes through upgrades, moves, witnesses and feeds, and checks that these seeds reach the
// situations that the rules for attributes are about.
func TestSimAttributes(t *testing.T) {
	counters := map[string]int{}
	for first, count := range map[uint64]uint64{0: 24, resizeSeeds: 2, witnessSeeds: 2, feedSeeds: 4} {
		began := time.Now()
		report := runSeeds(first|attributeSeeds, count, 2, 0, 1)
		report.log(t, time.Since(began), false)
		for what, n := range report.counters {
			counters[what] += n
		}
	}

	for _, what := range []string{"attributes: a patch is merged", "attributes: a user is replaced",
		"attributes: an old client's update is refused", "attributes: refused before activation",
		"attributes: a request is relayed in an earlier version", "feed: write delivered"} {
		if counters[what] == 0 {
			t.Errorf("no run counted %q", what)
		}
	}
}

// TestSimUnique runs constraints through moves, witnesses, feeds, indexes and losses, and checks that these seeds reach
// the situations that the rules for unique values are about.
func TestSimUnique(t *testing.T) {
	counters := map[string]int{}
	for first, count := range map[uint64]uint64{0: 12, 26: 1, 58: 1, resizeSeeds: 2, witnessSeeds: 2, feedSeeds: 2,
		indexSeeds: 2} {
		began := time.Now()
		report := runSeeds(first|uniqueSeeds, count, 2, 0, 1)
		report.log(t, time.Since(began), false)
		for what, n := range report.counters {
			counters[what] += n
		}
	}

	for _, what := range []string{"unique: a value is taken", "unique: a value is not a string",
		"unique: a stale reservation is taken over", "unique: a stale reservation is swept",
		"unique: a write's tokens do not suffice", "unique: a request has an outdated revision",
		"unique: a walk finds a shared value", "unique: a constraint is verified", "unique: a constraint is dropped",
		"unique: a lookup finds a user", "unique: a gateway dies, and the client retries", "feed: reservation left out",
		"command: " + string(acceptStore), "command: " + string(recoverAll)} {
		if counters[what] == 0 {
			t.Errorf("no run counted %q", what)
		}
	}
}

// TestSimRecovery checks that a few fixed seeds make the operator use each remedy.
func TestSimRecovery(t *testing.T) {
	began := time.Now()
	report := runSeeds(recoverySeeds, 60, 1, 0, 1)
	report.log(t, time.Since(began), false)

	for _, what := range []string{string(shard.Promote), string(shard.Salvage), "extends an operation"} {
		if report.counters["operator: "+what] == 0 {
			t.Errorf("no run counted %q", what)
		}
	}
}

// TestSimMany is the test that "make sim" runs. Without flags it runs only a few seeds.
func TestSimMany(t *testing.T) {
	from, stride := *simFrom, uint64(1)
	if *simLatest {
		from |= latestSeeds
	}
	if *simRecover {
		from = from&^latestSeeds | recoverySeeds // they always run the latest version
	}
	if *simZones {
		from = from&^latestSeeds | zoneSeeds
	}
	if *simResize {
		from |= resizeSeeds
	}
	if *simWitness {
		from |= witnessSeeds
	}
	if *simFeed {
		from |= feedSeeds
	}
	if *simIndex {
		from |= indexSeeds
	}
	if *simAttributes {
		from |= attributeSeeds
	}
	if *simConstraints {
		from |= uniqueSeeds
	}
	if *simWithOptions {
		from |= optionSeeds
	}
	switch {
	case *simStride > 0:
		stride = *simStride
	case *simVariants:
		stride = variantStride
	case *simSingle:
		from, stride = from|1, 2
	case *simMany:
		from, stride = from+from%2, 2
	}
	began := time.Now()
	report := runSeeds(from, *simSeeds, stride, time.Duration(*simSeconds*float64(time.Second)), *simFailures)
	report.log(t, time.Since(began), true)
}

// TestSimReplay runs one seed and prints what happens. The default seed once caused a false failure.
func TestSimReplay(t *testing.T) {
	var trace io.Writer
	if *simTrace {
		trace = os.Stdout
	}
	report := simReport{counters: map[string]int{}, slowest: map[string]int64{}}
	began := time.Now()
	report.add(runSim(uint64(*simSeed), trace, *simOnly))
	report.log(t, time.Since(began), true)
}

// A seed produces the same trace twice in this process, and once more in another process.
func TestSimSameTrace(t *testing.T) {
	for _, seed := range []uint64{2, 3, 4, 14, resizeSeeds + 2, feedSeeds + 4, indexSeeds + 4, attributeSeeds + 4,
		uniqueSeeds + 4, recoverySeeds + 4} {
		first, second := fnv.New64a(), fnv.New64a()
		runSim(seed, first, -1)
		runSim(seed, second, -1)
		if first.Sum64() != second.Sum64() {
			t.Fatalf("seed %d: two runs in one process produced different traces", seed)
		}
		if seed > 3 {
			continue
		}
		out, err := exec.Command(os.Args[0], "-test.run=^TestSimReplay$", fmt.Sprint("-sim.seed=", seed),
			"-sim.trace").Output()
		if err != nil {
			t.Fatalf("run seed %d in a separate process: %v", seed, err)
		}
		third := fnv.New64a()
		for _, line := range strings.SplitAfter(string(out), "\n") {
			if len(line) > 9 && strings.Index(line, ".") == 5 { // "  123.456 …"
				_, _ = io.WriteString(third, line)
			}
		}
		if first.Sum64() != third.Sum64() {
			t.Errorf("seed %d: a run in a separate process produced a different trace", seed)
		}
	}
}

// TestSimCommands runs each of the operator's commands, with and without witnesses.
func TestSimCommands(t *testing.T) {
	for _, first := range []uint64{26, latestSeeds + witnessSeeds + 26} {
		began := time.Now()
		report := runSeeds(first, uint64(len(commands)), 32, 0, 1)
		report.log(t, time.Since(began), false)

		for _, c := range commands {
			if report.counters["command: "+string(c)] == 0 {
				t.Errorf("no run from seed %d played %q", first, c)
			}
		}
	}
}

// TestSimRareSituations runs seeds that reach what only one in many thousands does.
func TestSimRareSituations(t *testing.T) {
	for name, seed := range map[string]uint64{
		"a store that displaced another loses its Raft state":          1803054716732570,
		"a repair fails after its leader was deposed":                  3491904576994778,
		"a stale copy returns before the new leader learns its view":   3491904576994902,
		"the only copy is corrupt before a command begins":             3491924822706074,
		"all nodes pause for long during a staged snapshot":            1803074563532220,
		"a leaving node's replica becomes corrupt before its handover": 3632657059995369,
		"a witness returns while a snapshot finds no room":             3940649681052106,
		"a nearly full backup must move, and its witness is dead":      3940649681052156,
		"a witness's session is the first to learn of a takeover":      3382097774139803,
		"a reservation's takeover meets its own earlier attempt":       3830698518271745,
	} {
		t.Run(name, func(t *testing.T) {
			began := time.Now()
			report := runSeeds(seed, 1, 1, 0, 1)
			report.log(t, time.Since(began), false)
		})
	}
}
