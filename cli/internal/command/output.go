package command

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"tandem/cli/progress"
	"tandem/internal/ndjson"
)

// Streams are a command's standard input, output and error.
type Streams struct {
	In  io.Reader
	Out Output
	Log io.Writer
}

// NewStreams returns streams whose output has not failed.
func NewStreams(in io.Reader, out, log io.Writer) Streams {
	return Streams{in, Output{out, new(error)}, log}
}

// SummaryFlags choose the output of the commands that end with a summary of their work. They ignore TANDEM_OUTPUT,
// because a script that sets it for other commands may rely on the text of these.
type SummaryFlags struct {
	Output string `help:"Format of the summary: table (plain text) or json." default:"table" enum:"table,json" short:"o" env:"-"`
}

// Outcome is the part of a JSON summary that says how an import, an export or a restore ended.
type Outcome struct {
	Complete bool     `json:"complete"`
	Resume   []string `json:"resume,omitempty"` // the arguments that continue an incomplete command
	Seconds  float64  `json:"seconds"`
}

// SecondsSince returns the value of Outcome.Seconds.
func SecondsSince(start time.Time) float64 { return float64(time.Since(start).Milliseconds()) / 1000 }

// ErrOutput marks a failed write, which may have left a partial line.
var ErrOutput = errors.New("cannot write the output")

// Output is a command's standard output. It remembers a failed write, for which ReportExit fails the command. So a
// command needs to check its writes only in order to stop early.
type Output struct {
	To      io.Writer
	failure *error
}

func (o Output) Write(text []byte) (int, error) { return o.Record(o.To.Write(text)) }

// Record takes the result of a write to o.To.
func (o Output) Record(n int, err error) (int, error) {
	// A reader that has had enough, such as head, is a way to stop a command; see UntilStopped.
	if err == nil || errors.Is(err, errOutputClosed) || errors.Is(err, errOutputBlocked) {
		return n, err
	}

	failure := o.failure
	*failure = fmt.Errorf("%w: %w", ErrOutput, err)

	return n, *failure
}

// Failed reports whether a write has failed.
func (o Output) Failed() bool { return *o.failure != nil }

// PrintSummary prints a summary if the flags ask for JSON.
func PrintSummary(out Output, flags SummaryFlags, summary any) {
	if flags.Output == "json" {
		_ = json.NewEncoder(ndjson.Writer{To: out}).Encode(summary) // out remembers a failure
	}
}

// TextOutput returns where the text of a summary goes: to standard error, if standard output is taken by JSON.
func TextOutput(std Streams, flags SummaryFlags) io.Writer {
	if flags.Output == "json" {
		return std.Log
	}

	return std.Out
}

// PrintableLines is progress.Printable for a text whose line breaks are meant.
func PrintableLines(text string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		lines[i] = progress.Printable(line)
	}

	return strings.Join(lines, "\n")
}

// Agreeing returns a number and the words that agree with it: "1 was", "2 were".
func Agreeing(n int64, one, several string) string {
	if n == 1 {
		return "1 " + one
	}

	return strconv.FormatInt(n, 10) + " " + several
}
