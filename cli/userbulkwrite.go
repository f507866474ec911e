package cli

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"strings"
	"time"

	"tandem/cli/internal/bulk"
	"tandem/cli/progress"
	"tandem/client/httpapi"
)

// The matches are in the order of their shards, so as in a restore, the batches are small and several are in flight.
const (
	bulkBatches    = 8
	bulkBatchLines = 128
	bulkBatchBytes = 64 << 10
)

// bulkRetryWindow is how long the writes of a batch are repeated. It outlasts the restart of a gateway or a node.
const bulkRetryWindow = 30 * time.Second

// matchBatch has the writes of some matches, and the id of each.
type matchBatch struct {
	ids    []string
	writes []*bulk.Write
	err    error
}

// writeMatches writes the users in a file from saveMatches, and adds the results to s. After a signal or a failure it
// still awaits the batches in flight, so that the counts are exact.
func writeMatches(ctx context.Context, gateway httpapi.Client, write bulkWrite, file io.ReaderAt, s bulkSummary,
	log io.Writer) (bulkSummary, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	display := progress.Start(log)
	defer progress.Stop(display)

	matches := bufio.NewReader(io.NewSectionReader(file, 0, math.MaxInt64))
	finished := make(chan matchBatch)
	total, unsent := s.Remaining, s.Remaining

	for inFlight := 0; ; inFlight-- {
		for ; inFlight < bulkBatches && unsent > 0 && ctx.Err() == nil; inFlight++ {
			batch, err := readMatches(matches, write, min(unsent, bulkBatchLines))
			if err != nil {
				stop(err)
			}
			unsent -= int64(len(batch.ids))
			go func() {
				retrying, cancel := context.WithTimeout(ctx, bulkRetryWindow)
				defer cancel()
				via := bulk.NewSender(postMatches, bulkRetryWindow, func(string) {})
				batch.err = bulk.Send(retrying, via, gateway, batch.writes)
				finished <- batch
			}()
		}
		if inFlight == 0 {
			break
		}

		progress.Set(display, progress.Update{Phase: "writing", Unit: "users", Done: total - s.Remaining, Total: total})
		batch := <-finished
		for i, id := range batch.ids {
			s = countMatch(s, id, batch.writes[i], display)
		}
		if batch.err != nil {
			stop(batch.err)
		}
	}

	if s.Remaining+s.Uncertain > 0 {
		return s, cmp.Or(context.Cause(ctx), errors.New("some responses were lost"))
	}

	return s, nil
}

// readMatches returns the writes of the next n matches, or of fewer if they are large.
func readMatches(matches *bufio.Reader, write bulkWrite, n int64) (batch matchBatch, _ error) {
	for size := 0; n > 0 && size < bulkBatchBytes; n-- {
		match, err := matches.ReadString('\n')
		if err != nil {
			return matchBatch{}, fmt.Errorf("%w: %w", errMatchFile, err)
		}

		id, etag, _ := strings.Cut(strings.TrimSpace(match), " ")
		write.User.ID, write.IfMatch = &id, etag
		line := &bulk.Write{ETag: etag}
		line.Body, _ = json.Marshal(&write) // the flags were validated
		batch.ids, batch.writes = append(batch.ids, id), append(batch.writes, line)
		size += len(line.Body)
	}

	return batch, nil
}

// postMatches sends lines with an idempotency key, so that the counts are exact. Their ETags make it safe to repeat
// them after the key has expired. But a write may then fail because of its own earlier attempt, so a doubt remains.
func postMatches(gateway httpapi.Client, lines []*bulk.Write) (err error) {
	writes := make([]httpapi.Write, len(lines))
	for i, line := range lines {
		writes[i] = httpapi.Write{Line: line.Body, IfMatch: line.ETag}
	}
	httpapi.WriteAll(gateway, writes)

	for i, write := range writes {
		line, status := lines[i], httpapi.StatusOf(write.Err)
		line.MaybeApplied = line.MaybeApplied || errors.Is(write.Err, httpapi.ErrUncertain)
		switch {
		case write.Err == nil:
			line.State = bulk.Changed
		case status == http.StatusPreconditionFailed, status == http.StatusConflict, status == http.StatusUnprocessableEntity:
			bulk.Reject(line, status, write.Err.Error())
		default: // the other users would fare no better
			err = write.Err
		}
	}

	return err
}

// countMatch adds the result of a write to s, and reports a user that needs attention.
func countMatch(s bulkSummary, id string, line *bulk.Write, display progress.Display) bulkSummary {
	switch {
	case bulk.IsWritten(line.State):
		s.Written++
	case line.MaybeApplied:
		s.Uncertain++
		progress.Note(display, "uncertain "+id+": the write may have been applied")
	case line.Status == http.StatusPreconditionFailed:
		s.Skipped++
		progress.Note(display, "skipped "+id+": the user was changed or deleted after it matched")
	case line.State == bulk.Rejected:
		s.Rejected++
		progress.Note(display, "rejected "+id+": "+line.Reason)
	default:
		return s
	}
	s.Remaining--

	return s
}
