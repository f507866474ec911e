package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"tandem/internal/ndjson"
)

// outputFlags choose the form of a command's result.
type outputFlags struct {
	Output string `help:"Output format: table or json." default:"table" enum:"table,json" short:"o"`
}

// summaryFlags are the outputFlags of the commands that end with a summary of their work. They ignore TANDEM_OUTPUT,
// because a script that sets it for other commands may rely on the text of these.
type summaryFlags struct {
	Output string `help:"Format of the summary: table (plain text) or json." default:"table" enum:"table,json" short:"o" env:"-"`
}

// outcome is the part of a JSON summary that says how an import, an export or a restore ended.
type outcome struct {
	Complete bool     `json:"complete"`
	Resume   []string `json:"resume,omitempty"` // the arguments that continue an incomplete command
	Seconds  float64  `json:"seconds"`
}

func secondsSince(start time.Time) float64 { return float64(time.Since(start).Milliseconds()) / 1000 }

// errOutput marks a failed write, which may have left a partial line.
var errOutput = errors.New("cannot write the output")

// output is a command's standard output. It remembers a failed write, for which Run fails the command. So a command
// needs to check its writes only in order to stop early.
type output struct {
	to      io.Writer
	failure *error
}

func (o output) Write(text []byte) (int, error) { return o.record(o.to.Write(text)) }

// record takes the result of a write to o.to.
func (o output) record(n int, err error) (int, error) {
	// A reader that has had enough, such as head, is a way to stop a command; see untilStopped.
	if err == nil || errors.Is(err, errOutputClosed) || errors.Is(err, errOutputBlocked) {
		return n, err
	}

	failure := o.failure
	*failure = fmt.Errorf("%w: %w", errOutput, err)

	return n, *failure
}

func (o output) failed() bool { return *o.failure != nil }

// printSummary prints a summary if the flags ask for JSON.
func printSummary(out output, flags summaryFlags, summary any) {
	if flags.Output == "json" {
		_ = json.NewEncoder(ndjson.Writer{To: out}).Encode(summary) // out remembers a failure
	}
}

// textOutput returns where the text of a summary goes: to standard error, if standard output is taken by JSON.
func textOutput(std streams, flags summaryFlags) io.Writer {
	if flags.Output == "json" {
		return std.log
	}

	return std.out
}

// printer writes the output of "tandem nodes" and "tandem index".
type printer struct {
	streams
	isJSON bool
}

// printResult writes text and then advice to standard output. If p.isJSON is set, it instead writes value there as one
// line of JSON, and advice to standard error.
func printResult(p printer, value any, text, advice string) error {
	if !p.isJSON {
		_, err := io.WriteString(p.out, printableLines(text+advice))
		return err
	}

	err := json.NewEncoder(ndjson.Writer{To: p.out}).Encode(value)
	_, _ = io.WriteString(p.log, printableLines(advice)) // there is nowhere else to report a failure

	return err
}
