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

// importCounts is how far an import is.
type importCounts struct {
	created, changed, skipped, rejected int

	upTo    int         // all lines up to this one are done
	offset  int64       // and where the next one begins
	batches int         // how many batches that are
	later   map[int]end // by batch: those that are done behind them
}

// end is where a batch ends.
type end struct {
	line   int
	offset int64
}

// rejectedLine is a line of the file of rejected ones.
type rejectedLine struct {
	Line   int            `json:"line"`
	Status int            `json:"status"`
	Reason string         `json:"reason"`
	User   jsontext.Value `json:"user"`
	File   string         `json:"file"`             // that was imported
	Bytes  []byte         `json:"base64,omitempty"` // of a line that is no UTF-8, which JSON cannot hold
}

// countBatch adds a batch that is done, and returns what of it is rejected.
func countBatch(c importCounts, batch importBatch, told importFlags) (importCounts, []rejectedLine) {
	rejected, last := []rejectedLine(nil), end{}
	for i := range batch.lines {
		at := &batch.lines[i]
		last = end{at.line, at.offset}
		switch {
		case at.status == http.StatusCreated:
			c.created++
		case at.status == http.StatusOK:
			c.changed++
		case at.status == http.StatusConflict && told.OnConflict == "skip":
			c.skipped++
		case at.status != 0:
			c.rejected++
			text, raw := at.text, []byte(nil)
			if !utf8.Valid(text) {
				raw = text
			}
			if !text.IsValid() { // as text, so that the file of rejected lines can be read
				text, _ = jsontext.AppendQuote(nil, string(text))
			}
			rejected = append(rejected, rejectedLine{at.line, at.status, at.reason, text, told.File, raw})
		}
	}
	if batch.err == nil {
		c.later[batch.number] = last
	}
	for there := true; there; {
		if last, there = c.later[c.batches]; there {
			delete(c.later, c.batches)
			c.batches, c.upTo, c.offset = c.batches+1, max(c.upTo, last.line), max(c.offset, last.offset)
		}
	}
	return c, rejected
}

// tellImport counts what is done, tells how far it is, keeps what is rejected, and returns the exit code. When
// something keeps it from going on it has the rest stop.
func tellImport(told importFlags, size int64, answered <-chan *importBatch, stop func(), log io.Writer) int {
	counts, began, failed := importCounts{upTo: told.First - 1, later: map[int]end{}}, time.Now(), error(nil)
	whole, tick := false, time.NewTicker(importTold)
	defer tick.Stop()
	writeErr := error(nil) // why rejected lines cannot be written
	for senders := importBatches; senders > 0; {
		rejected, upTo := []rejectedLine(nil), counts.upTo
		select {
		case batch := <-answered:
			if batch == nil {
				senders--
				continue
			}
			counts, rejected = countBatch(counts, *batch, told)
			failed, whole = cmp.Or(failed, batch.err), whole || batch.last
		case <-tick.C:
			tellProgress(counts, size, time.Since(began), log)
		}
		if len(rejected) > 0 && writeErr == nil {
			writeErr = keepRejected(told.Rejected, rejected)
		}
		if writeErr != nil { // a rejected line is done only when it is kept
			counts.upTo, failed = upTo, cmp.Or(failed, writeErr)
		}
		if failed != nil {
			stop()
		}
	}
	fmt.Fprintf(log, "%d created, %d changed, %d skipped, %d rejected in %v\n", counts.created, counts.changed, counts.skipped,
		counts.rejected, time.Since(began).Round(time.Millisecond))
	if counts.rejected > 0 && writeErr == nil {
		fmt.Fprintf(log, "rejected lines, with the reasons, were added to %s\n", told.Rejected)
	}
	if failed != nil || !whole {
		why := cmp.Or(failed, errStopped)
		fmt.Fprintf(log, "gateway: it ended early: %v; all lines before %d are done, go on with --first %d\n", why,
			counts.upTo+1, counts.upTo+1)
		return ExitIncomplete
	}
	return min(counts.rejected, exitRejected)
}

// keepRejected adds lines to a file. Those of earlier imports stay: of standard input they are the only copy.
func keepRejected(path string, lines []rejectedLine) error {
	text := []byte(nil)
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

// errStopped is why an import or an export ended that was told to.
var errStopped = errors.New("it was told to stop")

// tellProgress says how far an import is, and how long the rest of a file of a known size will take.
func tellProgress(c importCounts, size int64, spent time.Duration, log io.Writer) {
	left, all := "", c.created+c.changed+c.skipped+c.rejected
	if c.offset > 0 && size > 0 {
		rest := float64(size-c.offset) / float64(c.offset) * float64(spent)
		left = fmt.Sprintf(", %v left", time.Duration(rest).Round(time.Second))
	}
	fmt.Fprintf(log, "%d users, %.0f/s, %d rejected%s\n", all, float64(all)/spent.Seconds(), c.rejected, left)
}
