package cli

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"strings"
	"time"

	"github.com/go-json-experiment/json"

	"tandem/cli/progress"
	"tandem/client/httpapi"
)

// The matches are in the order of their shards, so as in a restore, the batches are small and several are in flight.
const (
	bulkBatches    = 8
	bulkBatchLines = 128
	bulkBatchBytes = 64 << 10
)

// bulkPatience is how long the writes of a batch are repeated. It outlasts the restart of a gateway or a node.
const bulkPatience = 30 * time.Second

// writeMatches writes the users in a file from saveMatches, and adds the results to s. After a signal or a failure it
// still awaits the batches in flight, so that the counts are exact.
func writeMatches(ctx context.Context, gateway httpapi.Client, write bulkWrite, file io.ReaderAt, s bulkSummary,
	log io.Writer) (bulkSummary, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	display := progress.Start(log)
	defer progress.Stop(display)

	matches := bufio.NewReader(io.NewSectionReader(file, 0, math.MaxInt64))
	finished := make(chan importBatch)
	total, unsent := s.Remaining, s.Remaining

	for inFlight := 0; ; inFlight-- {
		for ; inFlight < bulkBatches && unsent > 0 && ctx.Err() == nil; inFlight++ {
			batch, err := readMatches(matches, write, min(unsent, bulkBatchLines))
			if err != nil {
				stop(err)
			}
			unsent -= int64(len(batch))
			go func() {
				retrying, cancel := context.WithTimeout(ctx, bulkPatience)
				defer cancel()
				via := sender{postMatches, importFlags{}, func(string) {}, bulkPatience, maxBatchBytes, maxBatchBytes}
				finished <- importBatch{lines: batch, err: sendLines(retrying, &via, gateway, batch)}
			}()
		}
		if inFlight == 0 {
			break
		}

		progress.Set(display, progress.Update{Phase: "writing", Unit: "users", Done: total - s.Remaining, Total: total})
		batch := <-finished
		for i := range batch.lines {
			s = countMatch(s, &batch.lines[i], display)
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
func readMatches(matches *bufio.Reader, write bulkWrite, n int64) ([]importLine, error) {
	batch := make([]importLine, 0, n)
	for size := 0; n > 0 && size < bulkBatchBytes; n-- {
		match, err := matches.ReadString('\n')
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errMatchFile, err)
		}

		id, etag, _ := strings.Cut(strings.TrimSpace(match), " ")
		write.User.ID, write.IfMatch = &id, etag
		line := importLine{etag: etag}
		line.ID = id
		line.Text, _ = json.Marshal(&write) // the flags were validated
		batch = append(batch, line)
		size += len(line.Text)
	}

	return batch, nil
}

// postMatches sends lines with an idempotency key, so that the counts are exact. Their ETags make it safe to repeat
// them after the key has expired. But a write may then fail because of its own earlier attempt, so a doubt remains.
func postMatches(gateway httpapi.Client, lines []*importLine, _ importFlags) (err error) {
	writes := make([]httpapi.Write, len(lines))
	for i, line := range lines {
		writes[i] = httpapi.Write{Line: line.Text, IfMatch: line.etag}
	}
	httpapi.WriteAll(gateway, writes)

	for i, write := range writes {
		line, status := lines[i], httpapi.StatusOf(write.Err)
		line.maybeCreated = line.maybeCreated || errors.Is(write.Err, httpapi.ErrUncertain)
		switch {
		case write.Err == nil:
			line.state = lineChanged
		case status == http.StatusPreconditionFailed, status == http.StatusConflict, status == http.StatusUnprocessableEntity:
			reject(line, status, write.Err.Error())
		default: // the other users would fare no better
			err = write.Err
		}
	}

	return err
}

// countMatch adds the result of a write to s, and reports a user that needs attention.
func countMatch(s bulkSummary, line *importLine, display progress.Display) bulkSummary {
	switch {
	case isWritten(line):
		s.Written++
	case line.maybeCreated:
		s.Uncertain++
		progress.Note(display, "uncertain "+line.ID+": the write may have been applied")
	case line.status == http.StatusPreconditionFailed:
		s.Skipped++
		progress.Note(display, "skipped "+line.ID+": the user was changed or deleted after it matched")
	case line.state == lineRejected:
		s.Rejected++
		progress.Note(display, "rejected "+line.ID+": "+line.reason)
	default:
		return s
	}
	s.Remaining--

	return s
}
