package importer

import (
	"context"
	"net/http"
	"time"

	"tandem/cli/internal/bulk"
	"tandem/client/httpapi"
)

// startSenders starts n goroutines that import one batch after another.
func startSenders(ctx context.Context, n int, gateway httpapi.Client, flags Flags) bulk.Pool[lineBatch] {
	return bulk.StartPool(ctx, n, func(s *bulk.Sender, batch lineBatch) lineBatch {
		err := identify(gateway, batch.lines, flags)
		if err == nil && flags.matchField.Name != "" {
			err = matchLines(gateway, batch, flags)
		}
		if err == nil && !flags.TrustEdits {
			err = rejectDamaged(gateway, batch.lines)
		}
		rejectErased(batch.lines)
		if batch.tried != nil {
			if err == nil {
				err = protectSecrets(ctx, httpapi.WithContext(ctx, gateway), batch, &flags, s.Note)
			}
			batch.isSafe <- err == nil
		}

		batch.isSent = err == nil && len(batch.lines) > 0
		writer := gateway
		for round := 0; err == nil; round++ {
			if flags.DryRun {
				acceptLines(batch.lines, flags)
			} else {
				err = sendPending(context.WithoutCancel(ctx), s, writer, batch.lines, flags)
			}

			open := unreadLines(batch.lines, flags)
			if err != nil || len(open) == 0 || round == maxMergeRounds {
				break
			}
			writer, err = planMerges(gateway, open, flags)
		}

		if err != nil {
			batch.err = err
			for _, line := range unreadLines(batch.lines, flags) {
				line.State = bulk.Pending // unfinished, not rejected
			}
		}
		if batch.err == nil { // a delayed attempt must not overwrite a later line about the same user
			time.AfterFunc(time.Until(s.SettlesAt), func() { close(batch.done) })
		}
		return batch
	})
}

// sendPending sends lines until each has a final state.
func sendPending(ctx context.Context, s *bulk.Sender, gateway httpapi.Client, lines []fileLine, flags Flags) error {
	writes := make([]*bulk.Write, len(lines))
	for i := range lines {
		line := &lines[i]
		line.Body = line.Text
		if line.merged != nil {
			line.Body = line.merged
		}
		writes[i] = &line.Write
	}
	err := bulk.Send(ctx, s, gateway, writes)

	for i := range lines {
		if line := &lines[i]; line.State == bulk.Unmet && flags.KeepCreated && !line.merges { // report it as a create would
			line.State = bulk.Exists
			line.Status, line.Reason = http.StatusConflict, "user "+line.ID+" already exists"
		}
	}

	return err
}

// acceptLines counts the pending lines of a dry run as written. Without --match, one that skips looks up only the users
// with secrets, so it counts those like the rest.
func acceptLines(lines []fileLine, flags Flags) {
	ignoresConflicts := flags.OnConflict == conflictSkip && flags.Match == ""
	for i := range lines {
		if line := &lines[i]; line.State == bulk.Pending && line.merged != nil {
			line.State = bulk.Changed
		} else if line.State == bulk.Pending || (line.State == bulk.Exists && ignoresConflicts) {
			line.State = bulk.Created
		}
	}
}
