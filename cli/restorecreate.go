package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"tandem/cli/backup"
	"tandem/cli/backup/manifest"
	"tandem/cli/progress"
	"tandem/cli/uniques"
	"tandem/client/httpapi"
	"tandem/gateway/api"
	"tandem/internal/shell"
	"tandem/shard"
	"tandem/wire/proc"
)

// digests has a count and checksum of the users in each part of a shard. A restore uses them to compare the cluster
// with the backup.
type digests = map[backup.PartID]backup.Digest

// runRestore creates the users of a backup that a cluster lacks, compares the two, and creates the indexes and
// unique constraints.
func runRestore(ctx context.Context, job restoreJob) error {
	users, err := httpapi.CountUsers(job.gateway, nil)
	switch {
	case err != nil:
		return unusableGateway(err)
	case users > 0 && !job.flags.Resume:
		return fmt.Errorf("the cluster at %s is not empty: it has %s; restore into an empty "+
			"cluster, or use --resume to create only the missing users, or --overwrite to undo changes too",
			job.flags.Gateway, shard.Quantity(users, "user"))
	}

	job.plan.Plain, err = isPlainTarget(ctx, job)
	if err == nil {
		job, err = restorePrivate(ctx, job)
	}
	if err != nil {
		return err
	}

	display := progress.Start(job.log)
	if users > 0 && job.flags.At == nil {
		if err = refuseMixing(ctx, job, display); err != nil {
			progress.Stop(display)
			if errors.Is(err, errMixedStates) {
				return err
			}
			return stoppedRestore(ctx, err, "repeat the command")
		}
	}

	// Print how to resume before starting, because a process that is killed cannot print it afterwards.
	arguments := "--resume " + backup.Selector(job.plan)
	if job.flags.Partial {
		arguments += " --partial"
	}
	job.summary.Resume = strings.Fields(arguments)
	for _, path := range job.flags.ExceptIDsFrom {
		job.summary.Resume = append(job.summary.Resume, "--except-ids-from", path)
	}
	resume := "continue with " + arguments + exceptFlags(job.flags)
	progress.Note(display, fmt.Sprintf("restoring the state at %s; if interrupted, %s", stateTime(job.plan), resume))

	var present, found digests
	var result restoreResult
	if users > 0 {
		present, err = backup.TakeDigests(job.plan, clusterUsers(ctx, job, display))
	}
	if err == nil {
		result, err = createUsers(ctx, job.gateway, job.plan, present, display)
	}
	if err == nil {
		found, err = backup.TakeDigests(job.plan, clusterUsers(ctx, job, display))
	}

	same := true
	for id, want := range result.digests {
		same = same && found[id] == want
	}
	differences := ""
	if err == nil && !same {
		differences, err = describeDifferences(ctx, job, display)
	}
	if err == nil && len(result.values) > 0 {
		result.values, err = withOptions(httpapi.WithContext(ctx, job.gateway), result.values)
	}
	var held uniques.Holders
	if err == nil {
		held, err = findHolders(ctx, job, result.values, display)
	}
	progress.Stop(display)

	job.summary.Created, job.summary.Unchanged = result.created, result.done-result.created-result.rejected.count
	addDifferences(job.summary, map[string]sample{"rejected": result.rejected, "valueTaken": result.yielded})
	if err != nil {
		return stoppedRestore(ctx, err, resume)
	}

	err = reportRestore(job, result, differences)
	lacking := reportYielded(job, result, held)
	restoreIndexes(job)
	shared := restoreConstraints(ctx, job, resume)
	job.summary.Complete = ctx.Err() == nil || shared == nil

	return cmp.Or(partialFailure(job.plan), err, lacking, shared)
}

// reportRestore prints the result of a restore that has finished. It fails unless the cluster has exactly the users of
// the backup.
func reportRestore(job restoreJob, result restoreResult, differences string) error {
	took := time.Since(job.start).Round(time.Millisecond)
	exact := differences == "" && result.rejected.count+result.yielded.count == 0 && len(lostShards(job.plan)) == 0
	if exact {
		fmt.Fprintf(job.text, "%s restored and verified in %v\n", shard.Quantity(result.users, "user"), took)
	} else {
		fmt.Fprintf(job.text, "restore finished in %v\n", took)
	}
	if job.flags.Resume || !exact {
		existed := result.users - result.created - result.rejected.count
		fmt.Fprintf(job.text, "%s created; %s\n", shard.Quantity(result.created, "user"),
			agreeing(existed, "existed already and was left as it is", "existed already and were left as they are"))
	}
	if result.users == 0 && exact {
		fmt.Fprintf(job.log, emptyWarning, job.plan.Manifest.Incarnation)
	}
	if differences != "" {
		fmt.Fprintf(job.text, "the cluster differs from the backup:\n%sThat is expected if clients have written since, or "+
			"an earlier restore used another time. To list the differences, run restore with\n"+
			"  --overwrite --prune --dry-run %s\nand to undo them, omit --dry-run.\n", differences,
			backup.Selector(job.plan)+exceptFlags(job.flags))
	}

	switch {
	case result.rejected.count > 0:
		return exitError{exitDiffers, fmt.Errorf("the gateway rejected %d of %s, which the backup still has",
			result.rejected.count, shard.Quantity(result.users, "user"))}
	case differences != "":
		return exitError{code: exitDiffers}
	}

	return nil
}

// restoreIndexes enables the indexes that the backup has recorded for the restored time; the cluster then builds them.
// For one that it cannot enable, it prints the command instead. That is no failure, because the users are restored.
func restoreIndexes(job restoreJob) {
	for _, name := range manifest.IndexesAt(job.plan.Manifest, job.plan.At).Names {
		if job.flags.DryRun {
			fmt.Fprintf(job.text, "dry run: the index %s would be created\n", printable(name))
			job.summary.Indexes = append(job.summary.Indexes, name)
			continue
		}

		// The backed-up cluster had the index, so its operator has accepted the size.
		var change api.IndexChange
		gateway, err := httpapi.New(job.flags.Flags, changeTimeout)
		if err == nil {
			change, err = httpapi.CreateIndex(gateway, name, false, true)
		}
		if err == nil {
			job.summary.Indexes = append(job.summary.Indexes, name)
		}

		switch {
		case err != nil:
			fmt.Fprintf(job.log, "warning: the index %s was not created: %s\ncreate it with an admin token:\n"+
				"  %s index create %[1]s %[4]s\n", printable(name), printable(err.Error()), proc.Program(),
				targetFlags(job))
		case change.Changed:
			fmt.Fprintf(job.text, "the index %s is being built; \"%s index list\" shows its progress\n", name, proc.Program())
		}
	}
}

// targetFlags returns the flags with which another command reaches the cluster of a restore.
func targetFlags(job restoreJob) string {
	if job.flags.CA == "" {
		return "--gateway " + job.flags.Gateway
	}

	return "--gateway " + job.flags.Gateway + " --ca " + shell.Quote(job.flags.CA)
}

// restoreReaders is how many shards of the backup are read concurrently. The users of one shard mostly go to the same
// node, so mixing several shards spreads the load. Each reader holds one backup.Part in memory.
const restoreReaders = 3

// A batch has users of one shard, and a gateway writes those a few dozen at a time. So a restore needs more and smaller
// batches than an import to keep the nodes busy.
const (
	restoreSenders    = 12
	restoreBatchLines = 128
	restoreBatchBytes = 512 << 10
)

// rejectionsShown limits how many rejected users a restore prints.
const rejectionsShown = 100

// restoreResult is what a restore has read and sent.
type restoreResult struct {
	digests  digests // what the cluster should have: the users that were read, except the rejected ones
	users    int64   // number of users read from the backup
	share    float64 // estimated fraction of all users that has been read, from the number of parts read
	done     int64   // number of users that were created, rejected, or present already
	created  int64
	rejected sample

	yielded sample          // the users that lack a unique value, because another user had it
	owners  []string        // the first of those users, once for each value
	values  []uniques.Value // their values
}

// foldedPart describes a part of a shard (see backup.PartID) that has been read. It precedes the part's batches.
type foldedPart struct {
	id      backup.PartID
	digest  backup.Digest
	present bool // the cluster has exactly these users already
}

// createUsers creates the users of a backup, using the same senders as an import. present has the
// digests of the users that the cluster already has; a part with a matching digest is skipped.
func createUsers(parent context.Context, gateway httpapi.Client, plan backup.Plan, present digests,
	display progress.Display) (restoreResult, error) {
	ctx, fail := context.WithCancelCause(parent)
	defer fail(nil)

	// Skip existing users, because an earlier attempt may have created them. If an existing user differs from the
	// backup, the final comparison with the backup reports a difference.
	pool := startSenders(ctx, restoreSenders, gateway, importFlags{OnConflict: conflictSkip})
	folded := make(chan foldedPart)
	go func() {
		defer close(folded)
		defer close(pool.batches)
		if err := readShards(ctx, plan, present, folded, pool.batches); err != nil {
			fail(err)
		}
	}()

	result := restoreResult{digests: digests{}}
	noted := map[string]bool{}

	for parts, results := folded, pool.results; parts != nil || results != nil; {
		select {
		case part, ok := <-parts:
			if !ok {
				parts = nil
				continue
			}
			result = countPart(result, plan, part)
		case batch, ok := <-results:
			if !ok {
				results = nil
				continue
			}
			result = countRestored(result, plan, batch.lines, display)
			result = countYielded(result, plan, batch.lines)
			if batch.err != nil {
				fail(batch.err)
			}
		case note := <-pool.notes:
			if !noted[note] {
				progress.Note(display, "note: "+note)
			}
			noted[note] = true
		}

		if result.share > 0 { // ids are spread evenly, so the parts so far predict the total
			total := int64(float64(result.users)/result.share + 0.5)
			progress.Set(display, progress.Update{Phase: "restoring", Unit: "users", Done: result.done, Total: total})
		}
	}

	if parent.Err() != nil {
		return result, errInterrupted
	}

	return result, context.Cause(ctx)
}

// readShards reads the shards of the backup, a few at a time, and submits their users in batches.
func readShards(ctx context.Context, plan backup.Plan, present digests, parts chan<- foldedPart,
	batches chan<- importBatch) error {
	readers, ctx := errgroup.WithContext(ctx)
	readers.SetLimit(restoreReaders)

	for shard := range plan.Sources {
		readers.Go(func() error {
			for part, err := range backup.Fold(ctx, plan, shard) {
				if err != nil {
					return err
				}

				digest := part.Digest()
				isPresent := present[part.ID] == digest
				parts <- foldedPart{part.ID, digest, isPresent}
				if !isPresent && !submitUsers(ctx, plan, part.Users, batches) {
					return ctx.Err()
				}
			}
			return nil
		})
	}

	return readers.Wait()
}

// submitUsers hands users to the senders. It returns false if the restore is canceled first.
func submitUsers(ctx context.Context, plan backup.Plan, users []backup.User, batches chan<- importBatch) bool {
	for len(users) > 0 {
		batch := importBatch{lines: make([]importLine, 0, restoreBatchLines), done: make(chan struct{})}
		for len(users) > 0 && len(batch.lines) < restoreBatchLines && batch.bytes < restoreBatchBytes {
			line := createLine(plan, users[0])
			line.restored = users[0]
			batch.lines = append(batch.lines, line)
			batch.bytes += len(users[0].JSON)
			users = users[1:]
		}

		if !submit(ctx, batches, batch) {
			return false
		}
	}

	return true
}

// countPart adds a part that has been read to the result.
func countPart(r restoreResult, plan backup.Plan, part foldedPart) restoreResult {
	r.digests[part.id] = part.digest
	r.users += part.digest.Users
	r.share += 1 / float64(len(plan.Sources)*plan.Sources[part.id.Shard].Parts)
	if part.present {
		r.done += part.digest.Users
	}

	return r
}

// countRestored adds a finished batch to the result, and prints its rejected users. A gateway may reject a user from a
// backup if an older release stored that user under looser validation rules.
func countRestored(r restoreResult, plan backup.Plan, lines []importLine, display progress.Display) restoreResult {
	for _, line := range lines {
		switch line.state {
		case linePending: // the batch failed before this line had a final result
			continue
		case lineCreated:
			r.created++
		case lineUnmet, lineExists, lineTaken: // the user exists
		default:
			id := backup.PartOf(plan, line.ID)
			r.digests[id] = r.digests[id].Without(line.restored.Fingerprint())
			r.rejected = r.rejected.with(line.ID)
			if r.rejected.count <= rejectionsShown {
				progress.Note(display, fmt.Sprintf("user %q rejected: %s", line.ID, line.reason))
			}
		}
		r.done++
	}

	return r
}
