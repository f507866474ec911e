package importer

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"time"

	"tandem/cli/internal/bulk"
	"tandem/cli/internal/command"
	"tandem/cli/internal/preview"
	"tandem/cli/progress"
	"tandem/cli/userfile"
	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/members"
	"tandem/internal/ndjson"
	"tandem/shard"
	"tandem/wire/api"
)

const (
	linesShown    = 5   // max rejected lines to print, and max users that a dry run prints
	warningsShown = 20  // max warnings about lines, except in a dry run
	excerptLength = 250 // max characters to print of a message that quotes the input
)

// tracker is the state of an import. Batches can finish out of order.
type tracker struct {
	created, changed, skipped, rejected int
	withoutName, withoutEmail           int // among the users that were written whole

	warnings int

	tally userfile.Tally // of the accounts that were not rejected

	anySent    bool // some line may have been written
	reachedEOF bool
	partial    error // why the input is not the whole list of users
	failure    error // the first one, which ends the import
	saveErr    error // why the rejected lines are no longer saved

	done      position         // all input up to this position is finished
	nextBatch int              // number of the first unfinished batch
	finished  map[int]position // where each finished batch after nextBatch ends, by batch number
}

// jsonSummary is the result of "tandem import".
type jsonSummary struct {
	DryRun       bool   `json:"dryRun"`
	Created      int    `json:"created"`         // an offline dry run repeats Valid here, where released scripts read it
	Valid        *int   `json:"valid,omitempty"` // only in a dry run
	Changed      int    `json:"changed"`
	Skipped      int    `json:"skipped"`
	Rejected     int    `json:"rejected"`
	WithoutName  int    `json:"withoutName,omitzero"` // of the users that were created or replaced
	WithoutEmail int    `json:"withoutEmail,omitzero"`
	Warnings     int    `json:"warnings,omitzero"`
	RejectedFile string `json:"rejectedFile,omitempty"`

	Fields userfile.Tally `json:"fields,omitzero"` // only with --from
	command.Outcome
}

// position is a place in the input: a line number, and the approximate number of bytes up to that line.
type position struct {
	line   int
	offset int64
}

// rejectedLine is a line of the --rejected file.
type rejectedLine struct {
	Line   int            `json:"line"`
	Status int            `json:"status"`
	Code   string         `json:"code,omitempty"`  // for status 409, as in the gateway's problem
	Field  string         `json:"field,omitempty"` // for api.CodeNotUnique
	Reason string         `json:"reason"`
	User   jsontext.Value `json:"user"`
	File   string         `json:"file"` // the input file

	excerpt string // what a message may show of the user
	isEdit  bool
}

// collectResults counts finished batches, prints progress and saves rejected lines until all senders have ended. It
// cancels the import at the first failure.
func collectResults(flags Flags, size int64, pool bulk.Pool[lineBatch], cancel func(), log io.Writer) tracker {
	start := time.Now()
	p := tracker{done: position{line: flags.First - 1}, finished: map[int]position{}}
	noted := map[string]bool{}

	tick := time.NewTicker(command.ProgressInterval)
	defer tick.Stop()

	for {
		select {
		case batch, isSending := <-pool.Results:
			if !isSending {
				return p
			}
			p = finishBatch(p, batch, flags, log)
			if p.failure != nil {
				cancel()
			}
		case note := <-pool.Notes:
			if !noted[note] {
				fmt.Fprintln(log, "note:", progress.Printable(members.HideHashes(note)))
			}
			noted[note] = true
		case <-tick.C:
			printProgress(p, size, time.Since(start), log)
		}
	}
}

// finishBatch counts a batch, prints what needs attention in it, and saves its rejected lines.
func finishBatch(before tracker, batch lineBatch, flags Flags, log io.Writer) tracker {
	p, rejected := countBatch(before, batch, flags)
	p.anySent = p.anySent || batch.isSent
	p.reachedEOF = p.reachedEOF || batch.last
	p.partial = cmp.Or(p.partial, batch.partial)

	printExcerpts(describeRejected(rejected, before.rejected), log)
	p.warnings = printWarnings(batch.lines, p.warnings, flags.DryRun, log)
	if flags.DryRun {
		if batch.number == 0 {
			printExcerpts(describeAccepted(batch.lines), log)
		}
		fmt.Fprint(log, preview.Describe(previewWrites(batch.lines)))
	} else if len(rejected) > 0 && p.saveErr == nil {
		p.saveErr = saveRejected(flags.Rejected, rejected)
	}

	if p.saveErr != nil { // rejected lines are no longer saved, so a resumed import must process this batch again
		p.done.line = before.done.line
	}
	p.failure = cmp.Or(p.failure, batch.err, p.saveErr)

	return p
}

// isComplete reports whether an import has processed its whole input.
func isComplete(p tracker) bool { return p.reachedEOF && p.failure == nil }

// resumeLine returns the --first with which an incomplete import goes on.
func resumeLine(p tracker) int { return p.done.line + 1 }

// isRefused reports whether an import has stopped at its input or its secrets before it sent a line.
func isRefused(p tracker) bool {
	isStopped := errors.Is(p.failure, errInput) || errors.Is(p.failure, errNotPrivate) || errors.Is(p.failure, errExposed)

	return isStopped && p.done.line == 0 && !p.anySent
}

// summarize returns the result of an import that began at start and has ended.
func summarize(p tracker, flags Flags, start time.Time) jsonSummary {
	summary := jsonSummary{
		DryRun:       flags.DryRun,
		Created:      p.created,
		Changed:      p.changed,
		Skipped:      p.skipped,
		Rejected:     p.rejected,
		WithoutName:  p.withoutName,
		WithoutEmail: p.withoutEmail,
		Warnings:     p.warnings,
		Fields:       p.tally,
		Outcome:      command.Outcome{Complete: isComplete(p) && p.partial == nil, Seconds: command.SecondsSince(start)},
	}
	if flags.DryRun {
		summary.Valid = new(p.created + p.changed + p.skipped)
		return summary
	}

	if p.rejected > 0 && p.saveErr == nil {
		summary.RejectedFile = flags.Rejected
	}
	if !isComplete(p) && !isRefused(p) {
		summary.Resume = []string{"--first", strconv.Itoa(resumeLine(p))}
	}

	return summary
}

// printResults prints the result of an import that has ended, in words.
func printResults(p tracker, flags Flags, elapsed time.Duration, log io.Writer) {
	if p.warnings > warningsShown && !flags.DryRun {
		fmt.Fprintf(log, "warning: %d lines have warnings, of which %d were shown\n", p.warnings, warningsShown)
	}
	printExcerpts(userfile.Describe(p.tally), log)
	if p.withoutName+p.withoutEmail > 0 && flags.From == "" { // the tally says it in more detail
		fmt.Fprintf(log, "%s without a name, %d without an email; if the file has these elsewhere, use --map\n",
			shard.Quantity(p.withoutName, "user"), p.withoutEmail)
	}
	printTotals(p, flags.DryRun, elapsed, log)
	if p.rejected > 0 && p.saveErr == nil && !flags.DryRun {
		fmt.Fprintf(log, "rejected lines and the reasons were appended to %s\n", flags.Rejected)
	}
}

// exitError returns the error that gives an import its exit code, or nil if it has accepted every line.
func exitError(p tracker, isDryRun bool) error {
	cause := cmp.Or(p.failure, command.ErrInterrupted)

	switch {
	case isComplete(p) && p.partial != nil:
		return command.Exit(command.Incomplete, fmt.Errorf("%w; put all pages into one file and import that with "+
			"--on-conflict skip, or import each with --partial", p.partial))
	case isComplete(p) && p.rejected > 0:
		return command.Exit(command.Failed, nil)
	case isComplete(p):
		return nil
	case isDryRun:
		return command.Exit(command.Incomplete, cause)
	case isRefused(p):
		return command.Exit(command.Incomplete, fmt.Errorf("nothing imported: %w", cause))
	}

	next := resumeLine(p)
	return command.Exit(command.Incomplete,
		fmt.Errorf("import incomplete: %w; all lines before %d are done, resume with --first %d", cause, next, next))
}

// countBatch adds a batch to the progress and returns its rejected lines.
func countBatch(p tracker, batch lineBatch, flags Flags) (tracker, []rejectedLine) {
	var rejected []rejectedLine
	var end position

	for _, line := range batch.lines {
		end = position{line.Line, line.offset}

		isReplaced := line.State == bulk.Changed && (!line.merges || line.Change.KeepsOthers)
		isWrittenWhole := line.State == bulk.Created || isReplaced
		if isWrittenWhole && !line.Filled[fields.Name] {
			p.withoutName++
		}
		if isWrittenWhole && !line.Filled[fields.Email] {
			p.withoutEmail++
		}

		switch {
		case line.State == bulk.Created:
			p.created++
		case line.State == bulk.Changed:
			p.changed++
		case line.State == bulk.Unchanged, line.State == bulk.Exists && flags.OnConflict == conflictSkip:
			p.skipped++
		case line.State != bulk.Pending:
			p.rejected++
			entry := rejectedLine{Line: line.Line, Status: line.Status, Reason: line.Reason, User: line.Text, File: flags.File}
			if line.State == bulk.Exists {
				entry.Code = api.CodeExists
			} else if line.State == bulk.Taken {
				entry.Code, entry.Field = api.CodeNotUnique, line.TakenField
			}
			entry.isEdit = line.Change.Base != "" || line.IsAdded
			if len(rejected) < linesShown {
				entry.excerpt = members.Excerpt(line.Text)
			}
			if line.LacksGroup && !line.OnlyChanges {
				entry.Reason += "; " + fields.GroupAdvice
			}
			if line.ID != "" && shard.CheckID(line.ID) != nil {
				entry.Reason += "; " + fields.IDAdvice
			} else if kind := members.At(line.Text, "id").Kind(); kind == '{' || kind == '[' {
				entry.Reason += "; " + fields.NestedIDAdvice
			}
			if line.Original != nil {
				entry.User = line.Original
			}
			// The text can have a password that was not checked, because the line is malformed or the field is left out.
			// A system's hashes only look like such passwords.
			isChecked := flags.From != "" && line.Original != nil && flags.Omit == nil
			hasPassword := line.HasClearPassword || (!isChecked && userfile.MayHavePassword(entry.User))
			if line.isErased || hasPassword { // its values must not spread to another file, or to a log
				entry.User, entry.excerpt = jsontext.Value("null"), ""
			}
			rejected = append(rejected, entry)
			continue
		}
		if flags.From != "" && line.State != bulk.Pending {
			userfile.Count(&p.tally, line.Origin)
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

// saveRejected appends rejected lines to the file at path. It never truncates the file, which may hold the only copy of
// lines that an earlier import read from standard input.
func saveRejected(path string, lines []rejectedLine) error {
	var text []byte
	for _, line := range lines {
		// To keep the file valid NDJSON, store the user as a string if it is malformed JSON, or if it is nested so
		// deeply that embedding it in the line would exceed the JSON depth limit.
		if !line.User.IsValid() || !jsontext.Value("["+string(line.User)+"]").IsValid() {
			line.User, _ = jsontext.AppendQuote(nil, line.User)
		}

		one, err := json.Marshal(line, jsontext.AllowInvalidUTF8(true)) // a file's name may be any bytes
		if err != nil {
			return err
		}
		text = append(append(text, ndjson.Escape(one)...), '\n')
	}

	file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(text)

	return errors.Join(err, file.Close())
}

// describeRejected returns the messages for a batch's rejected lines, up to a total of linesShown lines for the whole
// import, and for every edited row. earlier is the number of rejections in previous batches.
func describeRejected(lines []rejectedLine, earlier int) (messages []string) {
	for i, line := range lines {
		if earlier+i >= linesShown && !line.isEdit {
			continue
		}
		if line.Code == api.CodeExists {
			line.Reason += "; use --on-conflict skip, merge or replace"
		}

		messages = append(messages, fmt.Sprintf("line %d rejected: %s", line.Line, line.Reason))
		if line.excerpt != "" {
			messages = append(messages, "    "+line.excerpt)
		}
	}
	return messages
}

// printWarnings prints the warnings of the lines that were imported or skipped, and adds their number to count.
func printWarnings(lines []fileLine, count int, showsAll bool, log io.Writer) int {
	for i := range lines {
		line := &lines[i]
		isAccepted := bulk.IsWritten(line.State) || line.State == bulk.Unchanged || line.State == bulk.Exists
		if line.warning == "" || !isAccepted {
			continue
		}

		count++
		if count <= warningsShown || showsAll {
			fmt.Fprintf(log, "warning: line %d: %s\n", line.Line, line.warning)
		}
	}

	return count
}

// describeAccepted returns messages that show how the valid users among the first linesShown lines were parsed.
func describeAccepted(lines []fileLine) (messages []string) {
	for _, line := range lines[:min(len(lines), linesShown)] {
		if line.State == bulk.Created && line.preview == nil {
			messages = append(messages, fmt.Sprintf("line %d: %s", line.Line, members.Excerpt(line.Text)))
		}
	}
	return messages
}

// printExcerpts prints messages that quote a file, shortened and without characters that would control a terminal.
func printExcerpts(messages []string, log io.Writer) {
	for _, message := range messages {
		message = members.HideHashes(message)
		short := fmt.Sprintf("%.*s", excerptLength, message)
		if len(short) < len(message) {
			short += "…"
		}

		fmt.Fprintln(log, progress.Printable(short))
	}
}

func printTotals(p tracker, isDryRun bool, elapsed time.Duration, log io.Writer) {
	if isDryRun && p.changed+p.skipped > 0 {
		fmt.Fprintf(log, "dry run: %d to create, %d to change, %d unchanged, %d rejected; unique values were not checked\n",
			p.created, p.changed, p.skipped, p.rejected)
		return
	}
	if isDryRun {
		fmt.Fprintf(log, "dry run: %d valid, %d rejected; conflicts were not checked\n", p.created, p.rejected)
		return
	}

	fmt.Fprintf(log, "%d created, %d changed, %d skipped, %d rejected in %v\n", p.created, p.changed, p.skipped,
		p.rejected, elapsed.Round(time.Millisecond))
}

// printProgress prints the counts and, if the input's size is known, an estimate of the remaining time.
func printProgress(p tracker, size int64, elapsed time.Duration, log io.Writer) {
	estimate := ""
	if p.done.offset > 0 && size > 0 {
		estimate = ", " + progress.TimeLeft(p.done.offset, size-p.done.offset, elapsed)
	}

	total := p.created + p.changed + p.skipped + p.rejected
	fmt.Fprintf(log, "%s, %.0f/s, %d rejected%s\n", shard.Quantity(total, "user"), float64(total)/elapsed.Seconds(),
		p.rejected, estimate)
}
