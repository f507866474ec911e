package sim

import (
	"testing"

	slowtest "tandem/internal/slow"
	"tandem/shard"
)

// The tests in this file check that fixed seeds reach the situations that a feature's rules are about.

// runModes runs the given number of seeds with many faults in each mode.
func runModes(t *testing.T, counts map[options]uint64) *simReport {
	t.Helper()
	report := newReport()
	for o, count := range counts {
		report.runSeeds(run{o, 0}, count, 2)
	}

	return report.log(t)
}

func TestSimFeeds(t *testing.T) {
	slowtest.Test(t, "it needs many seeds to reach its situations; TestSim runs a few of each mode")
	for o, count := range map[options]uint64{withFeed: 12, withFeed | withResize: 4, withFeed | static: 4} {
		newReport().runSeeds(run{o, 0}, count, 1).log(t).require(t, "feed: ", "write delivered")
	}
}

func TestSimEventLogs(t *testing.T) {
	report := newReport().runSeeds(run{withEvents, 0}, 2, 1).log(t) // the first of these seeds has snapshots
	report.require(t, "event log: ", "event read", "a chunk is sent with a snapshot")
}

func TestSimIndexes(t *testing.T) {
	report := runModes(t, map[options]uint64{withIndex: 10})
	report.require(t, "index: ", "query by email", "query by group", "task clear", "a task is outdated",
		"entries follow a backfill's scan", "an entry without the old values makes it stale",
		"record derived from a snapshot")
	report.require(t, "field index: ", "a search finds a user", "a search skips a user", "a record proves a match",
		"a search is a union",
		"a slot passes to another field", "an entry that does not name it makes it stale",
		"record derived from a snapshot", "a sparse one leaves a user to a scan")

	if last := simEmails[len(simEmails)-2:]; shard.EmailHash(last[0]) != shard.EmailHash(last[1]) {
		t.Errorf("the emails %q have different hashes, want a collision", last)
	}
}

func TestSimUpgrades(t *testing.T) {
	runModes(t, map[options]uint64{upgrade: 8, upgrade | static: 16}).require(t, "versions: ",
		"the newest version is active", "a binary is too old to start", "a running binary is too old and stops")
}

func TestSimMigrations(t *testing.T) {
	report := newReport()
	for r := (run{product, 0}); report.runs < 8; r.seed += 2 {
		if p, _, _ := planOf(r); p.migratesFrom > 0 {
			report.runSeeds(r, 1, 1)
		}
	}
	report.log(t).require(t, "migration: ", "all nodes start", "a majority serves without a node")
}

func TestSimAttributes(t *testing.T) {
	slowtest.Test(t, "it needs many seeds to reach its situations; TestSim runs a few of each mode")
	report := runModes(t, map[options]uint64{withAttributes: 2, withAttributes | static: 4,
		withAttributes | withResize: 2, withAttributes | withFeed: 4})

	report.require(t, "attributes: ", "a patch is merged", "a user is replaced")
	report.require(t, "feed: ", "write delivered")
}

func TestSimUnique(t *testing.T) {
	slowtest.Test(t, "it runs many seeds")
	report := runModes(t, map[options]uint64{withUnique: 12, withUnique | withResize: 2, withUnique | withFeed: 2,
		withUnique | withIndex: 2})
	report.require(t, "unique: ", "a value is taken", "a value is not a string", "a stale reservation is taken over",
		"a stale reservation is swept", "a write's tokens do not suffice", "a request has an outdated revision",
		"a walk finds a shared value", "a constraint is verified", "a constraint is dropped", "a lookup finds a user",
		"a gateway dies, and the client retries")
	report.require(t, "feed: ", "reservation left out")

	report = newReport().runSeeds(run{withUnique, 26 + 4*32}, 2, 32).log(t) // see planCommand
	report.require(t, "command: ", string(acceptStore), string(recoverAll))
}

func TestSimUniqueOptions(t *testing.T) {
	slowtest.Test(t, "it needs many seeds to reach its situations; TestSim runs a few of each mode")
	report := newReport().runSeeds(run{withUniqueOptions, 0}, 16, 2).runSeeds(run{withUniqueOptions, 25}, 1, 1).log(t)
	report.require(t, "unique: ", "options are changed", "a change of options is abandoned", "a move is refused",
		"a lookup finds a user")
}

func TestSimUniqueArrays(t *testing.T) {
	slowtest.Test(t, "it needs many seeds to reach its situations; TestSim runs a few of each mode")
	report := newReport().runSeeds(run{withUniqueArrays, 0}, 8, 1).log(t)
	report.require(t, "unique: ", "writes race for a full array", "an element is taken", "a lookup finds a user")
}

func TestSimRecovery(t *testing.T) {
	slowtest.Test(t, "it needs many seeds to reach its situations; TestSim runs a few of each mode")
	report := newReport().runSeeds(run{withRecovery, 0}, 60, 1).log(t)
	report.require(t, "operator: ", string(shard.Promote), string(shard.Salvage), "extends an operation")
}

func TestSimCommands(t *testing.T) {
	for _, o := range []options{product, static} {
		report := newReport().runSeeds(run{o, 26}, uint64(len(commands)), 32).log(t)
		for _, c := range commands {
			report.require(t, "command: ", string(c))
		}
	}
}

func TestAnIdleClusterRecordsNoCheckpoints(t *testing.T) {
	w := runSim(run{unattended, 1}, nil, -1)
	w.until(w.now + staleAfter)
	before := *w.newest()
	w.until(w.now + staleAfter)

	if w.failure != "" || len(before.Checkpoints) == 0 || w.newest().Index != before.Index {
		t.Errorf("got the Raft index %d after %+v, and the failure %q", w.newest().Index, before, w.failure)
	}
}
