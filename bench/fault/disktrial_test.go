package fault

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/rig"
)

// Every disk trial corrupts at most one node's data or simulates a power loss, and ends with all nodes running and all
// disk rules cleared.
func TestDiskTrials(t *testing.T) {
	names := []string{"db-0", "db-1", "db-2"}
	list := PlanTrials(7, diskKinds, 60, names)
	if len(list) != 60*len(diskKinds) {
		t.Fatalf("got %d trials, want %d", len(list), 60*len(diskKinds))
	}
	ways := map[string]map[string]bool{}
	for _, one := range list {
		stages := diskPlanners[one.Kind](one, names)
		down := map[string]bool{}
		ill := map[string]bool{}
		hurt := map[string]bool{}
		way := ""

		for _, now := range stages {
			for _, s := range now.Steps {
				if s.Node != "" && s.Node != "gateway" && !slices.Contains(names, s.Node) || now.Wait < 0 {
					t.Fatalf("trial %+v: step %+v has an unknown node or a negative wait", one, s)
				}
				way += s.Kind + " "
				switch s.Kind {
				case cluster.FaultKill, cluster.FaultTerm:
					down[s.Node] = true
					if hurt[s.Node] && flippedFiles[one.Kind] != "" && !now.InSync {
						t.Errorf("%s: a corrupted node is stopped while it may be leading without a backup: %+v",
							one.Kind, stages)
					}
				case cluster.FaultStart, cluster.FaultLaunch, cluster.FaultRevive:
					down[s.Node] = false
				case cluster.FaultFlip, cluster.FaultPutBack:
					hurt[s.Node] = true
				case cluster.FaultIll:
					ill[s.Node] = true
					if s.Rule != lateSyncs {
						hurt[s.Node] = true
					}
				case cluster.FaultCure:
					delete(ill, s.Node)
				case cluster.FaultLose:
					delete(ill, s.Node)
					if !down[s.Node] {
						t.Errorf("%s: a power loss is simulated on a running node: %+v", one.Kind, stages)
					}
				}
				if s.Kind == cluster.FaultPutBack && !down[s.Node] {
					t.Errorf("%s: the data directory of a running node is replaced: %+v", one.Kind, stages)
				}
				if s.Kind == cluster.FaultScrub && down[s.Node] {
					t.Errorf("%s: a stopped node is scrubbed: %+v", one.Kind, stages)
				}
			}
		}
		if slices.Contains([]bool{down["db-0"], down["db-1"], down["db-2"]}, true) || len(ill) > 0 || len(hurt) > 1 ||
			len(hurt) == 1 && !hurt[one.Node] {
			t.Errorf("%s: got stopped nodes %v, active rules %v and corrupted nodes %v; want all running, no rules, and at most the trial's node corrupted: %+v",
				one.Kind, down, ill, hurt, stages)
		}
		if !stages[0].InSync || stages[0].Wait == 0 || len(hurt) == 0 && one.Kind != trialTorn &&
			one.Kind != trialLoneTorn {
			t.Errorf("%s: the trial injects no fault, or does not first wait for the cluster to be in sync: %+v",
				one.Kind, stages)
		}
		if ways[one.Kind] == nil {
			ways[one.Kind] = map[string]bool{}
		}
		ways[one.Kind][way] = true
	}
	for kind, least := range map[string]int{trialFlipLog: 4, trialFlipTable: 4, trialFlipCurrent: 4, trialOldCopy: 3,
		trialTorn: 2, trialSyncError: 3, trialWriteError: 2, trialLoneLog: 2} {
		if len(ways[kind]) < least {
			t.Errorf("%s: got %d variants, want at least %d: %v", kind, len(ways[kind]), least, ways[kind])
		}
	}
	again := PlanTrials(7, diskKinds, 60, names)
	if !slices.EqualFunc(list, again, func(a, b Trial) bool {
		return a.Kind == b.Kind && a.Node == b.Node && a.Quiet == b.Quiet && a.Lasts == b.Lasts && a.Draw == b.Draw &&
			slices.Equal(a.Order, b.Order)
	}) {
		t.Error("the same seed produced different trials")
	}
}

func TestDiskKinds(t *testing.T) {
	for _, c := range []struct {
		words string
		want  int
	}{{"disk", 13}, {"disk-flip", 5}, {"disk-eio", 3}, {"disk-lone", 6}, {"slow", 2}, {"kill,disk-torn", 2},
		{"kill,hang,disk-full", 4}} {
		got, err := ExpandKinds(strings.Split(c.words, ","))
		if err != nil || len(got) != c.want {
			t.Errorf("ExpandKinds(%s) = %v, %v; want %d kinds", c.words, got, err, c.want)
		}
		for _, kind := range got {
			if _, longest := durationRange(kind); longest == 0 || IsDisk(kind) != (diskPlanners[kind] != nil) {
				t.Errorf("%s is not a kind of fault", kind)
			}
		}
	}
	for _, bad := range []string{"", "dis", "disk-", "flood", "disk-flip-"} {
		if got, err := ExpandKinds([]string{bad}); !errors.Is(err, rig.ErrSettings) {
			t.Errorf("ExpandKinds(%q) = %v, %v; want ErrSettings", bad, got, err)
		}
	}
}

func TestDiskViolations(t *testing.T) {
	for _, c := range []struct {
		kind string
		f    load.DiskResult
		want int
	}{
		{trialFlipLog, load.DiskResult{}, 0},
		{trialFlipLog, load.DiskResult{MustReport: true}, 1},
		{trialFlipLog, load.DiskResult{MustReport: true, Reported: "level=ERROR"}, 0},
		{trialFlipLog, load.DiskResult{MustReport: true, Reported: "level=ERROR", ResyncError: "not in sync"}, 1},
		{trialFlipLog, load.DiskResult{MustReport: true, ResyncError: "not in sync"}, 2},
		{trialLoneLog, load.DiskResult{MustReport: true, Reported: "level=ERROR", ResyncError: "not in sync"}, 0},
		{trialLoneLog, load.DiskResult{ResyncError: "not in sync"}, 1},
		{trialLoneTorn, load.DiskResult{Reported: "level=ERROR", ResyncError: "not in sync"}, 1},
		{trialLoneCopy, load.DiskResult{MustReport: true}, 1},
		{trialReadError, load.DiskResult{MustReport: true, Reported: "level=ERROR", Exits: 1}, 1},
		{trialReadError, load.DiskResult{MustReport: true, Reported: "level=ERROR", Exits: 1, Abort: "rocksdb::"}, 1},
		{trialWriteError, load.DiskResult{MustReport: true, Reported: "level=ERROR", Exits: 1}, 1},
		{trialWriteError, load.DiskResult{MustReport: true, Exits: 1, Abort: "rocksdb::"}, 0},
		{trialFull, load.DiskResult{MustReport: true, Reported: "level=ERROR", FalseReport: "level=ERROR"}, 1},
	} {
		if got := diskViolations(c.kind, c.f); len(got) != c.want {
			t.Errorf("%s %+v: got violations %v, want %d", c.kind, c.f, got, c.want)
		}
	}
}

func TestFindAbort(t *testing.T) {
	abort := "node: ./file/writable_file_writer.h:312: rocksdb::IOStatus rocksdb::WritableFileWriter::" +
		"AssertFalseAndGetStatusForPrevError(): Assertion `sync_without_flush_called_' failed."
	if got := findAbort([]byte("level=INFO\n" + abort + "\nSIGABRT: abort\n")); got != abort {
		t.Errorf("got %q, want the line with the RocksDB assertion", got)
	}
	if got := findAbort([]byte("level=ERROR msg=\"rocksdb::\"\npanic: Assertion `x' failed\n")); got != "" {
		t.Errorf("got %q, want no line", got)
	}
}

func TestFindReport(t *testing.T) {
	log := `level=INFO msg=view shard=1
level=WARN msg="CURRENT was damaged or missing; rewrote it to point to the only manifest"
level=ERROR msg="a write failed" error="IO error: No space left on device"
level=ERROR msg="the store cannot be used; it is set aside" reason="the store is an old copy of itself: …"
`
	for kind, want := range map[string]string{trialFlipTable: "CURRENT", trialLoneLog: "CURRENT", trialFull: "No space",
		trialSyncError: "IO error", trialOldCopy: "old copy", trialLoneCopy: "old copy", trialKill: ""} {
		if got := findReport([]byte(log), kind); want == "" && got != "" || !strings.Contains(got, want) {
			t.Errorf("%s: got line %q, want %q", kind, got, want)
		}
	}
	for _, line := range []string{"the WAL is damaged: writes", "the data of a shard is damaged",
		"the data of shards is damaged; they are filled again", "Raft's saved state is damaged; the store",
		"the store cannot be opened as it is", "the store cannot be used; it is set aside, and a new one begins",
		`a shard cannot be read" error="store: Corruption: block`} {
		if findReport([]byte(line+"\n"), trialFlipLog) == "" {
			t.Errorf("%q was not recognized as a report of corruption", line)
		}
	}
	for _, line := range []string{`a user cannot be read" error="IO error"`, "cannot reach a node",
		"the disk refuses writes"} {
		if got := findReport([]byte(line+"\n"), trialFlipLog); got != "" {
			t.Errorf("%q was mistaken for a report of corruption", got)
		}
	}
}

func TestFindFalseReport(t *testing.T) {
	log := "level=ERROR msg=\"the store cannot be opened as it is\"\n" +
		"level=ERROR msg=\"the WAL is damaged: writes\"\n"
	for kind, want := range map[string]string{
		trialFull: "the WAL", trialTorn: "the WAL", trialReadError: "the WAL",
		trialLoneTorn: "the WAL", trialFlipLog: "", trialLoneTable: "", trialOldCopy: "", trialLoneCopy: ""} {
		if got := findFalseReport([]byte(log), kind); want == "" && got != "" || !strings.Contains(got, want) {
			t.Errorf("%s: got line %q, want %q", kind, got, want)
		}
	}
}

func TestAddStepResult(t *testing.T) {
	f := load.DiskResult{}
	for _, n := range []cluster.Note{{Text: "EIO of all"}, {Text: "3 calls affected", Hits: 3},
		{Text: cluster.EndedMark + "meanwhile: killed"}, {}} {
		f = addStepResult(f, trialWriteError, n)
	}
	if !f.MustReport || f.Hits != 3 || f.Exits != 1 || len(f.Notes) != 3 {
		t.Errorf("got %+v, want MustReport, 3 hits, 1 exit and 3 notes", f)
	}
	for _, kind := range []string{trialSlowSync, trialTorn, trialLoneTorn} {
		if f = addStepResult(load.DiskResult{}, kind, cluster.Note{Hits: 3}); f.MustReport {
			t.Errorf("%s: got MustReport for calls that were only delayed, want false", kind)
		}
	}
}

// Except in sole-copy trials, a step that would corrupt the only replica of a shard is skipped.
func TestTheOnlyCopyIsSpared(t *testing.T) {
	for _, kind := range diskKinds {
		for draw := range uint64(256) {
			one := Trial{Kind: kind, Node: "db-1", Draw: draw * 0x0101010101010101, Order: []int{0, 1, 2}}
			for _, now := range diskPlanners[kind](one, []string{"db-0", "db-1", "db-2"}) {
				for _, s := range now.Steps {
					if hurts := s.Kind == cluster.FaultFlip || s.Kind == cluster.FaultPutBack; hurts && s.Spare == IsSoleCopy(kind) {
						t.Fatalf("%s, draw %d: got step %+v, want Spare set except in sole-copy trials", kind, draw, s)
					}
				}
			}
		}
	}
	f := addStepResult(load.DiskResult{MustReport: true}, trialOldCopy, cluster.Note{Text: "why", Spared: "why"})
	if f.Skipped != "why" || f.MustReport || len(diskViolations(trialOldCopy, f)) > 0 {
		t.Errorf("got %+v, want a skipped trial without violations", f)
	}
}

func TestLastLine(t *testing.T) {
	for text, want := range map[string]string{
		"process db-1 (exit status 1; the end of x/db-1.log:\n  level=INFO msg=a\n" +
			"  node: store: Corruption\n) exited before it was ready": "node: store: Corruption",
		"it does not serve": "it does not serve",
		"process db-1: exited unexpectedly: db-1 (exit status 2; the end of x:\n  panic\n)": "panic"} {
		if got := cluster.LastLine(errors.New(text)); got != want {
			t.Errorf("LastLine(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestOnlyAFlushedBatchNeedsNoReport(t *testing.T) {
	const log = `msg="read the WAL" node=db-0 flushed=7 last=9` + "\n" + `msg="read the WAL" node=db-0 flushed=9 last=9`
	if !wasFlushed(log, 7) || wasFlushed(log, 8) || wasFlushed(log, 0) || wasFlushed("", 7) {
		t.Error("exactly the batches 1 to 7 were flushed at the first start")
	}
}
