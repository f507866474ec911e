package fault

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/rig"
	"tandem/cli/dev"
)

// ErrDisk is wrapped by the error of a disk trial in which the node misbehaved.
var ErrDisk = errors.New("disk trial failed")

// SoleCopySettle is how long to wait for the cluster to get back in sync after a trial that corrupts a shard's only
// current replica. The wait is short because after such a trial the cluster may never recover.
const SoleCopySettle = 10 * time.Second

// mayAbort lists the kinds of disk fault under which a RocksDB assertion may abort the node. Debian builds RocksDB with
// assertions, and an assertion fails if the OPTIONS file cannot be written. The node cannot prevent that; its
// supervisor restarts it.
var mayAbort = []string{trialWriteError, trialSyncError, trialShort, trialFull}

// runDiskTrial injects a disk fault into a healthy cluster and checks the node's reaction. If the run ends early, it
// undoes the fault and checks nothing.
func runDiskTrial(r trialRun) error {
	t := r.trial
	plan := r.site.Plan
	dataDir := filepath.Join(plan.Dir, t.Node)
	logOffset := logSize(plan, t.Node)
	stages := diskPlanners[t.Kind](t, plan.Names)

	result := load.DiskResult{MustReport: t.Kind == trialOldCopy || t.Kind == trialLoneCopy}
	ctx := r.ctx
	var (
		flip        cluster.Flipped
		stepErr     error
		interrupted bool
	)

	// A trial that corrupts a shard's only current replica continues after a failed step, to test what the shard serves
	// while only its other, outdated replica is available.
	for i := 0; i < len(stages) && (stepErr == nil || IsSoleCopy(t.Kind)); i++ {
		ready, err := awaitStage(ctx, stages[i], r.site)
		if err != nil {
			return err // no cleanup is needed: no fault is in place yet, or the node has already handled it
		}
		if !ready {
			stages = append(stages[:i:i], cleanupStages(plan.Names)...)
			ctx = context.WithoutCancel(ctx)
			interrupted = true
		}

		// The node can only detect a flipped bit that is still there when it starts.
		steps := stages[i].Steps
		if steps[0].Kind == cluster.FaultStart && flip.Must {
			result.MustReport = result.MustReport || cluster.FlippedFile(dataDir, flip) != ""
		}

		event := load.Event{Kind: t.Kind, Text: steps[0].Text(), Heal: i > 0, At: time.Since(r.begin)}
		for _, note := range runDiskSteps(r.site, steps) {
			result = addStepResult(result, t.Kind, note)
			if note.Flip.Path != "" {
				flip = note.Flip
			}
			if note.Err != nil && stepErr == nil {
				stepErr = fmt.Errorf("%s: %s", event.Text, cluster.LastLine(note.Err))
			}
		}
		event.Took = time.Since(r.begin) - event.At
		r.events <- event
	}
	if interrupted {
		return nil
	}

	resyncStart := time.Now()
	if err := awaitResync(r.site, t, stepErr != nil); err != nil && stepErr == nil {
		result.ResyncError = err.Error()
	}
	result.Resync = time.Since(resyncStart)

	// If the flipped bit is still on disk, flip it back. Otherwise a later trial on another node could leave both
	// replicas corrupt.
	if path := cluster.FlippedFile(dataDir, flip); path != "" && flip.Path != "" {
		result.Notes = append(result.Notes, "the flipped bit was still on disk at the end, so the corrupt file was not "+
			"replaced")
		_ = cluster.PutByte(path, flip.At, flip.Was) // the file may be gone by now
	}

	log := logAndStatus(plan, t.Node, logOffset)
	result.MustReport = result.MustReport && !wasFlushed(string(log), flip.Sequence)
	result.Reported = findReport(log, t.Kind)
	result.FalseReport = findFalseReport(log, t.Kind)
	result.Abort = findAbort(log)
	result.Wrong = diskViolations(t.Kind, result)
	if stepErr != nil {
		result.Wrong = append(result.Wrong, stepErr.Error())
	}

	// Delete the unusable stores that the node has set aside, because a node exits once it has more than a few of them.
	if len(result.Wrong) == 0 {
		result.Notes = append(result.Notes, cluster.DropAside(dataDir)...)
	}

	r.events <- load.Event{
		Kind: t.Kind, Text: "in sync", Heal: true, At: resyncStart.Sub(r.begin), Took: result.Resync, Disk: &result,
	}
	if len(result.Wrong) > 0 {
		return fmt.Errorf("%w: %s of %s: %s (%s)",
			ErrDisk, t.Kind, t.Node, strings.Join(result.Wrong, "; "), strings.Join(result.Notes, "; "))
	}

	return nil
}

// awaitStage waits until a stage may begin. It returns false if ctx ends first.
func awaitStage(ctx context.Context, s stage, site cluster.Site) (ready bool, err error) {
	err = rig.Sleep(ctx, s.Wait)
	if err == nil && s.InSync {
		err = rig.AwaitSync(ctx, site.Plan.Addrs, site.Limit)
	}
	if errors.Is(err, dev.ErrInterrupted) {
		return false, nil
	}
	return err == nil, err
}

// runDiskSteps runs steps concurrently and returns their results in order of completion.
func runDiskSteps(site cluster.Site, steps []cluster.Step) []cluster.Note {
	results := make(chan cluster.Note, len(steps))
	for _, step := range steps {
		go func() { results <- cluster.DoDiskStep(site, step) }()
	}

	notes := make([]cluster.Note, len(steps))
	for i := range notes {
		notes[i] = <-results
	}

	return notes
}

// addStepResult adds the result of one step to that of its trial.
func addStepResult(result load.DiskResult, kind string, note cluster.Note) load.DiskResult {
	if note.Text != "" {
		result.Notes = append(result.Notes, note.Text)
	}
	if strings.HasPrefix(note.Text, cluster.EndedMark) {
		result.Exits++
	}
	if note.Spared != "" {
		result.Skipped = note.Spared
		result.MustReport = false
	}

	// A node must log system calls that failed. It need not log calls that were only delayed.
	onlyDelays := kind == trialTorn || kind == trialLoneTorn || !strings.HasPrefix(kind, "disk-")
	result.Hits += note.Hits
	if note.Hits > 0 && !onlyDelays {
		result.MustReport = true
	}

	return result
}

// awaitResync ends the node's disk fault and waits until the cluster is in sync. If a step has failed, the cluster
// cannot get back in sync, so awaitResync does not wait.
func awaitResync(site cluster.Site, t Trial, stepFailed bool) error {
	timeout := site.Limit
	switch {
	case stepFailed:
		timeout = 0
	case IsSoleCopy(t.Kind) && t.Kind != trialLoneTorn:
		timeout = min(timeout, SoleCopySettle)
	}

	// Ignore the error: the control file must exist, since the cluster was started with it.
	_ = cluster.SetRule(cluster.ControlFile(site.Plan, t.Node), cluster.Rule{})

	return cluster.AwaitSync(site.Plan.Addrs, timeout)
}

// diskViolations lists what the node did wrong in a disk trial. The responses to clients are checked separately, by the
// linearizability check.
func diskViolations(kind string, result load.DiskResult) []string {
	violations := []string{}
	aborted := result.Abort != "" && slices.Contains(mayAbort, kind)

	if result.Exits > 0 && !aborted {
		violations = append(violations, "the node exited unexpectedly")
	}
	if result.FalseReport != "" {
		violations = append(violations, "the node reported corruption, but none was injected: "+result.FalseReport)
	}
	if result.MustReport && result.Reported == "" && !aborted {
		violations = append(violations, "the node did not report the fault")
	}

	// A shard whose only current replica was corrupted may stay out of sync, provided that the node reports the
	// corruption.
	lossReported := IsSoleCopy(kind) && kind != trialLoneTorn && result.Reported != ""
	if result.ResyncError != "" && !lossReported {
		violations = append(violations, result.ResyncError)
	}

	return violations
}

// CorruptionPattern matches the messages with which a node reports corrupt files.
var CorruptionPattern = regexp.MustCompile(
	`CURRENT was damaged|WAL is damaged|data of (a shard|shards) is damaged|Raft's saved state is damaged|` +
		`store cannot be (opened as it is|used)|(shard|user) cannot be read.*Corruption: `)

var (
	// dataLossPattern matches the subset of CorruptionPattern's messages which say that the node discarded data.
	dataLossPattern = regexp.MustCompile(
		`WAL is damaged|data of (a shard|shards) is damaged|saved state is damaged|store cannot be used`)

	oldCopyPattern = regexp.MustCompile(`the store is an old copy of itself`)
)

// expectedReports gives the message that a node should log, by prefix of the trial kind. The first match applies.
var expectedReports = []struct {
	prefix  string
	pattern *regexp.Regexp
}{
	{"disk-flip-", CorruptionPattern},
	{trialLoneCopy, oldCopyPattern},
	{"disk-lone-", CorruptionPattern},
	{trialOldCopy, oldCopyPattern},
	{trialIdleHang, regexp.MustCompile(`disk (is )?slow`)},
	{trialFull, regexp.MustCompile(`(?i)no space`)},
	{"disk-", regexp.MustCompile(`(?i)input/output|i/o error|io error|no space`)},
}

// findReport returns the first log line that reports the fault of a trial kind, or "".
func findReport(log []byte, kind string) string {
	for _, expected := range expectedReports {
		if strings.HasPrefix(kind, expected.prefix) {
			return findLine(log, expected.pattern)
		}
	}

	return ""
}

// findFalseReport returns the first log line that reports data loss although the trial modified no file. It returns ""
// if there is no such line, or if trials of this kind do modify files.
func findFalseReport(log []byte, kind string) string {
	if flippedFiles[kind] != "" || kind == trialOldCopy || kind == trialLoneCopy {
		return ""
	}

	return findLine(log, dataLossPattern)
}

var abortPattern = regexp.MustCompile("rocksdb::.*Assertion `|Assertion `.*rocksdb::")

// findAbort returns the first log line with a failed RocksDB assertion, or "".
func findAbort(log []byte) string { return findLine(log, abortPattern) }

// findLine returns the first log line that matches a pattern, or "".
func findLine(log []byte, pattern *regexp.Regexp) string {
	for line := range bytes.Lines(log) {
		if pattern.Match(line) {
			return string(bytes.TrimSpace(line))
		}
	}

	return ""
}

// logSize returns the size of a node's log file, or 0 if there is none.
func logSize(p dev.Plan, node string) int64 {
	info, err := os.Stat(filepath.Join(p.Dir, node+".log"))
	if err != nil {
		return 0
	}

	return info.Size()
}

// logAndStatus returns a node's log from an offset, followed by its response to STATUS.
func logAndStatus(p dev.Plan, node string, offset int64) []byte {
	log, err := os.ReadFile(filepath.Join(p.Dir, node+".log"))
	if err != nil {
		return nil
	}
	log = log[min(offset, int64(len(log))):]

	addr := p.Addrs[slices.Index(p.Names, node)]
	status, _ := dev.Query(addr, "STATUS") // empty if the node is down

	return append(log, status...)
}

// wasFlushed reports whether a batch of the WAL was in RocksDB's files at the first start in a node's log, so that the
// node did not need it. The WAL's own headers learn of a flush only with the next segment.
func wasFlushed(log string, sequence uint64) bool {
	var flushed uint64
	_, rest, _ := strings.Cut(log, `msg="read the WAL"`)
	_, rest, _ = strings.Cut(rest, " flushed=")
	_, _ = fmt.Sscan(rest, &flushed)

	return sequence > 0 && sequence <= flushed
}
