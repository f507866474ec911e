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
	"tandem/wire/api"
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

	settlesAt time.Time // see bulk.Sender; zero unless a write is in doubt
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

	// A filter can hold again, so it does not keep a delayed attempt from writing after the command has ended.
	settler := bulk.NewSender(nil, 0, func(note string) { progress.Note(display, note) })
	defer bulk.Settle(settler)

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
				batch.settlesAt = via.SettlesAt
				finished <- batch
			}()
		}
		if inFlight == 0 {
			break
		}

		progress.Set(display, progress.Update{Phase: "writing", Unit: "users", Done: total - s.Remaining, Total: total})
		batch := <-finished
		for i, id := range batch.ids {
			line := batch.writes[i]
			s = countMatch(s, id, line, display)
			if line.MaybeApplied && batch.settlesAt.After(settler.SettlesAt) {
				settler.SettlesAt = batch.settlesAt
			}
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

		id := strings.TrimSpace(match)
		write.User.ID = &id
		line := &bulk.Write{}
		line.Body, _ = json.Marshal(&write) // the flags were validated
		batch.ids, batch.writes = append(batch.ids, id), append(batch.writes, line)
		size += len(line.Body)
	}

	return batch, nil
}

// postMatches sends lines with an idempotency key, so that the counts are exact. A line that it leaves pending gets a
// new key, and may then fail because of its own earlier attempt, so a doubt remains. It cannot count twice: see
// checkIncrement.
func postMatches(gateway httpapi.Client, lines []*bulk.Write) (err error) {
	writes := make([]httpapi.Write, len(lines))
	for i, line := range lines {
		writes[i] = httpapi.Write{Line: line.Body}
	}
	httpapi.WriteAll(gateway, writes)

	isFinal := false
	for i, write := range writes {
		line, status := lines[i], httpapi.StatusOf(write.Err)
		line.MaybeApplied = line.MaybeApplied || errors.Is(write.Err, httpapi.ErrUncertain)
		code := httpapi.ProblemOf(write.Err).Code
		isInvalid := status == http.StatusUnprocessableEntity && code != api.CodeNeedsUpgrade
		switch {
		case write.Err == nil:
			line.State = bulk.Changed
		case status == http.StatusPreconditionFailed, status == http.StatusNotFound:
			line.State = bulk.Unmet
		case status == http.StatusConflict, isInvalid:
			bulk.Reject(line, status, write.Err.Error())
		default: // the other users would fare no better
			err = write.Err
			isFinal = isFinal || code == api.CodeRequestTooLarge
		}
	}
	if isFinal {
		return finalError{err}
	}

	return err
}

// finalError keeps bulk.Send from making another attempt. It hides its cause, since even a permanent one, such as too
// large a request, can lead to that.
type finalError struct{ error }

func (finalError) Unwrap() error { return httpapi.ErrPermanent }

// countMatch adds the result of a write to s, and reports a user that needs attention.
func countMatch(s bulkSummary, id string, line *bulk.Write, display progress.Display) bulkSummary {
	switch {
	case bulk.IsWritten(line.State):
		s.Written++
	case line.MaybeApplied:
		s.Uncertain++
		progress.Note(display, "uncertain "+id+": the write may have been applied")
	case line.State == bulk.Unmet:
		s.Skipped++
		progress.Note(display, "skipped "+id+": the user no longer matches, or was deleted")
	case line.State == bulk.Rejected:
		s.Rejected++
		progress.Note(display, "rejected "+id+": "+line.Reason)
	default:
		return s
	}
	s.Remaining--

	return s
}
