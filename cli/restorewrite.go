package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"tandem/cli/backup"
	"tandem/cli/progress"
	"tandem/client/httpapi"
	"tandem/gateway/api"
	"tandem/shard"
	"tandem/wire"
)

// undoReaders is how many users an undo reads at a time. Each takes a request: older gateways list no ETags.
const undoReaders = 8

// version is a user as the cluster has it. The zero value means that it does not exist.
type version struct {
	user *api.User
	etag string
}

// sendWrites sends the pending lines, and sets their status.
func sendWrites(ctx context.Context, sender senders, lines []importLine, display progress.Display) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	sender.batches <- importBatch{lines: lines, done: make(chan struct{})}

	for last := ""; ; {
		select {
		case batch := <-sender.results:
			return batch.err
		case note := <-sender.notes:
			if note != last {
				progress.Note(display, "note: "+note)
			}
			last = note
		}
	}
}

// createLine returns the write that creates a user of the backup, unless it exists. A creation time that the backup
// lacks stays unknown.
func createLine(plan backup.Plan, user backup.User) importLine {
	line := importLine{op: "replace", condition: `,"if_none_match":"*"`}
	line.ID, line.Text = user.ID, user.JSON
	line.created = httpapi.CreatedValue(wire.FormatTime(max(user.Created, 0)))
	if plan.Plain || shard.IsLegacyID(user.ID) { // no new user may get such an id
		line.op = "create"
	}

	return line
}

// linesFor returns the conditional writes that make users equal to the backup. The line of a user that has changed
// since the census has failed already.
func linesFor(plan backup.Plan, pairs []backup.Pair, current []version) []importLine {
	lines := make([]importLine, len(pairs))

	for i, pair := range pairs {
		line := &lines[i]
		*line = createLine(plan, pair.User)
		if pair.Seen.Exists() {
			line.op, line.condition = "replace", fmt.Sprintf(`,"if_match":%q`, current[i].etag)
		}

		switch {
		case backup.FingerprintOf(current[i].user) != pair.Seen:
			line.status = http.StatusPreconditionFailed
		case !pair.Seen.Exists():
		case !pair.Exists():
			line.op, line.Text = "delete", fmt.Appendf(nil, `{"id":%q}`, pair.ID)
		case plan.Plain && current[i].user.Attributes == nil: // it may have some if the protocol was activated since
			line.op = "update"
		case pair.Created == backup.Unrecorded:
			line.created = "" // the user keeps its time
		}
	}

	return lines
}

func isUnmet(line importLine) bool { return line.status == http.StatusPreconditionFailed }

// countWrites adds a batch to the result, and prints the users that it left. after has the users whose precondition
// failed, or is nil if they could not be read.
func countWrites(r undoResult, pairs []backup.Pair, lines []importLine, after []version,
	display progress.Display) undoResult {
	for i, line := range lines {
		switch unmet := isUnmet(line); {
		case isUncertain(&line), unmet && after == nil:
		case unmet && !pairs[i].Matches(backup.FingerprintOf(after[i].user)):
			r.raced = r.raced.with(line.ID)
			progress.Note(display, fmt.Sprintf("user %q was written meanwhile, and is left as it is", line.ID))
		case unmet && !line.maybeCreated:
			r.equal++
		case !unmet && line.status >= http.StatusBadRequest:
			r.rejected = r.rejected.with(line.ID)
			progress.Note(display, fmt.Sprintf("user %q rejected: %s", line.ID, printable(line.reason)))
		case !pairs[i].Seen.Exists():
			r.created++
		case !pairs[i].Exists():
			r.deleted++
		default:
			r.updated++
		}
	}

	return r
}

// readVersions reads the users of those pairs for whose index isNeeded is true, concurrently.
func readVersions(ctx context.Context, job restoreJob, pairs []backup.Pair, isNeeded func(int) bool) ([]version,
	error) {
	versions := make([]version, len(pairs))
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(undoReaders)

	for i, pair := range pairs {
		if !isNeeded(i) {
			continue
		}
		group.Go(func() (err error) {
			for start := time.Now(); running.Err() == nil; time.Sleep(retryDelay) {
				versions[i], err = readVersion(job, pair.ID)
				if err == nil || errors.Is(err, httpapi.ErrPermanent) || time.Since(start) > requestTimeout {
					break
				}
			}
			return err
		})
	}

	if err := cmp.Or(group.Wait(), ctx.Err()); err != nil {
		return nil, err
	}

	return versions, nil
}

// readVersion reads a user from its shard.
func readVersion(job restoreJob, id string) (version, error) {
	if !job.plan.Plain || shard.IsLegacyID(id) { // such an id has no URL, and so no ETag without the meta
		query := metaQuery(job.plan)
		query.Set("id", id)
		users, _, err := httpapi.ReadUsers(job.gateway, query)
		if len(users) == 0 {
			return version{}, err
		}
		return version{&users[0], cmp.Or(users[0].Meta.ETag, "*")}, err
	}

	tagged, err := httpapi.GetUser(job.gateway, id)
	switch {
	case httpapi.StatusOf(err) == http.StatusNotFound:
		return version{}, nil
	case err != nil:
		return version{}, err
	case tagged.ETag == "":
		return version{}, fmt.Errorf("%w: user %q has no ETag; a proxy may have removed it", httpapi.ErrPermanent, id)
	}

	return version{&tagged.User, `"` + bareTag(tagged.ETag) + `"`}, nil
}
