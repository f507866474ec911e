package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"
	"unicode/utf8"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
)

// importProgress is the state of an import. Batches can finish out of order.
type importProgress struct {
	created, changed, skipped, rejected int

	done      position         // everything up to here is finished
	nextBatch int              // the first unfinished batch
	finished  map[int]position // the ends of later batches that are finished, by number
}

// position is a line of the input and the offset at which the next one begins.
type position struct {
	line   int
	offset int64
}

// rejectedLine is a line of the --rejected file.
type rejectedLine struct {
	Line   int            `json:"line"`
	Status int            `json:"status"`
	Reason string         `json:"reason"`
	User   jsontext.Value `json:"user"`
	File   string         `json:"file"`             // the input file
	Bytes  []byte         `json:"base64,omitempty"` // the raw line, if it is not UTF-8 and so does not fit in JSON
}

// collectResults counts finished batches, prints progress and saves rejected lines until all senders have ended. It
// cancels the import at the first failure.
func collectResults(flags importFlags, size int64, results <-chan *importBatch, cancel func(), log io.Writer) error {
	start := time.Now()
	progress := importProgress{done: position{line: flags.First - 1}, finished: map[int]position{}}
	var failure, saveErr error
	reachedEOF := false

	tick := time.NewTicker(progressInterval)
	defer tick.Stop()

	for senders := importSenders; senders > 0; {
		var rejected []rejectedLine
		savedLine := progress.done.line

		select {
		case batch := <-results:
			if batch == nil {
				senders--
				continue
			}
			progress, rejected = countBatch(progress, *batch, flags)
			failure = cmp.Or(failure, batch.err)
			reachedEOF = reachedEOF || batch.last
		case <-tick.C:
			printProgress(progress, size, time.Since(start), log)
		}

		if len(rejected) > 0 && saveErr == nil {
			saveErr = saveRejected(flags.Rejected, rejected)
		}
		if saveErr != nil { // a rejected line is finished only once it is saved
			progress.done.line = savedLine
			failure = cmp.Or(failure, saveErr)
		}
		if failure != nil {
			cancel()
		}
	}

	fmt.Fprintf(log, "%d created, %d changed, %d skipped, %d rejected in %v\n", progress.created, progress.changed,
		progress.skipped, progress.rejected, time.Since(start).Round(time.Millisecond))
	if progress.rejected > 0 && saveErr == nil {
		fmt.Fprintf(log, "rejected lines and the reasons were appended to %s\n", flags.Rejected)
	}

	if failure != nil || !reachedEOF {
		next := progress.done.line + 1
		err := fmt.Errorf("import incomplete: %w; all lines before %d are done, resume with --first %d",
			cmp.Or(failure, errInterrupted), next, next)
		return exitError{ExitIncomplete, err}
	}
	if progress.rejected > 0 {
		return exitError{code: exitRejected}
	}

	return nil
}

// countBatch adds a batch to the progress and returns its rejected lines.
func countBatch(p importProgress, batch importBatch, flags importFlags) (importProgress, []rejectedLine) {
	var rejected []rejectedLine
	var end position

	for _, line := range batch.lines {
		end = position{line.line, line.offset}

		switch {
		case line.status == http.StatusCreated:
			p.created++
		case line.status == http.StatusOK:
			p.changed++
		case line.status == http.StatusConflict && flags.OnConflict == "skip":
			p.skipped++
		case line.status != 0:
			p.rejected++
			entry := rejectedLine{line.line, line.status, line.reason, line.text, flags.File, nil}
			if !utf8.Valid(line.text) {
				entry.Bytes = line.text
			}
			if !line.text.IsValid() { // quoted, so that the file stays valid NDJSON
				entry.User, _ = jsontext.AppendQuote(nil, string(line.text))
			}
			rejected = append(rejected, entry)
		}
	}

	if batch.err == nil {
		p.finished[batch.number] = end
	}

	for {
		end, isFinished := p.finished[p.nextBatch]
		if !isFinished {
			return p, rejected
		}

		delete(p.finished, p.nextBatch)
		p.nextBatch++
		p.done = position{max(p.done.line, end.line), max(p.done.offset, end.offset)}
	}
}

// saveRejected appends lines to a file. It keeps those of earlier imports, which are the only copy if they came from
// standard input.
func saveRejected(path string, lines []rejectedLine) error {
	var text []byte
	for _, line := range lines {
		one, err := json.Marshal(line, jsontext.AllowInvalidUTF8(true)) // a file's name may be any bytes
		if err != nil {
			return err
		}
		text = append(append(text, one...), '\n')
	}

	file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	_, err = file.Write(text)

	return errors.Join(err, file.Close())
}

// printProgress prints the counts and, if the input's size is known, an estimate of the remaining time.
func printProgress(p importProgress, size int64, elapsed time.Duration, log io.Writer) {
	estimate := ""
	if p.done.offset > 0 && size > 0 {
		remaining := float64(size-p.done.offset) / float64(p.done.offset) * float64(elapsed)
		estimate = fmt.Sprintf(", %v left", time.Duration(remaining).Round(time.Second))
	}

	total := p.created + p.changed + p.skipped + p.rejected
	fmt.Fprintf(log, "%d users, %.0f/s, %d rejected%s\n", total, float64(total)/elapsed.Seconds(), p.rejected, estimate)
}
