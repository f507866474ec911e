// Package importer creates, merges and replaces the users of a file. One goroutine reads the file and cuts it into
// batches, several send those, and Run collects the results.
package importer

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"tandem/cli/internal/command"
	"tandem/cli/internal/lookup"
	"tandem/cli/userfile"
	"tandem/client/httpapi"
	"tandem/internal/proc"
	"tandem/internal/scratch"
)

// Flags are the flags of "tandem import", whose help describes them.
type Flags struct {
	httpapi.Flags
	userfile.Options
	command.SummaryFlags
	File, Rejected     string
	DryRun, TrustEdits bool
	TrustIDs           bool
	AllowErased        bool
	OnConflict         ConflictMode
	First              int

	isImplied  bool         // --on-conflict was not given, nor --match
	matchField lookup.Field // from openMatch
}

// ConflictMode is a value of --on-conflict.
type ConflictMode string

const (
	conflictFail    ConflictMode = "fail"
	conflictSkip    ConflictMode = "skip"
	conflictMerge   ConflictMode = "merge"
	conflictReplace ConflictMode = "replace"
)

const maxSenders = 4 // batches in flight

// Run imports a file, and prints the result.
func Run(std command.Streams, given Flags) error {
	flags := withDefaults(given)
	gateway, err := httpapi.NewBulk(flags.Flags, command.RequestTimeout)
	if err != nil {
		return command.Exit(command.Incomplete, err)
	}

	if flags.OnConflict == conflictReplace {
		warning := "warning: replacing users undoes their changes and deletions since the file was written"
		if flags.From == "" {
			warning += "; to apply only your edits, start from export --editable"
		}
		fmt.Fprintln(std.Log, warning)
	}

	in := std.In
	if flags.File != "-" {
		file, err := os.Open(flags.File)
		if err != nil {
			return command.Exit(command.Incomplete, err)
		}
		defer file.Close()
		in = file
	}

	size, err := checkInput(in, flags.Rejected)
	if err != nil {
		return command.Exit(command.Incomplete, err)
	}

	// Remove the temporary directory here, although only the goroutine that reads the input uses it. An interrupted
	// import exits without waiting for that goroutine, so cleanup there might never run.
	tempDir := filepath.Join(scratch.Dir(), "tandem-import-"+rand.Text())
	defer os.RemoveAll(tempDir)

	ctx, cancel := command.CancelOnSignal()
	defer cancel()

	flags.matchField, err = openMatch(gateway, flags)
	if err != nil {
		return command.Exit(command.Incomplete, fmt.Errorf("--match %q: %w", flags.Match, err))
	}
	senders := maxSenders
	if flags.Match != "" && flags.matchField.Scans {
		senders = 1 // a gateway runs few scans at once
		fmt.Fprintln(std.Log, "note: matching scans all users many times; in a large cluster, first run "+
			"`tandem index create email`")
	}

	defer runtime.KeepAlive(proc.Ballast())
	pool := startSenders(ctx, senders, gateway, flags)
	askUnique := func() ([]string, error) { return httpapi.UniqueFields(httpapi.WithContext(ctx, gateway)) }
	flags.Note = func(note string) {
		select {
		case pool.Notes <- note:
		case <-ctx.Done():
		}
	}
	go cutBatches(ctx, readInput(ctx, in, gateway, flags, tempDir), askUnique, flags, pool.Batches)

	start := time.Now()
	results := collectResults(flags, size, pool, cancel, std.Log)
	printResults(results, flags, time.Since(start), std.Log)
	command.PrintSummary(std.Out, flags.SummaryFlags, summarize(results, flags, start))

	return exitError(results, flags.DryRun)
}

// withDefaults fills in the flags whose defaults depend on --from or --match.
func withDefaults(flags Flags) Flags {
	flags.isImplied = flags.OnConflict == "" && flags.Match == ""
	if flags.Match != "" && flags.From == "" {
		flags.OnConflict = cmp.Or(flags.OnConflict, conflictMerge)
	}
	flags.OnConflict = cmp.Or(flags.OnConflict, conflictFail)
	flags.KeepCreated = flags.KeepCreated || flags.From != ""

	return flags
}

// overwrites reports whether the lines of a file change the users that exist.
func overwrites(mode ConflictMode) bool { return mode == conflictMerge || mode == conflictReplace }

// checkInput returns the size of the input, or 0 if it is not a regular file. It fails if the input is also the
// --rejected file, because the import would then read the lines that it appends, without end.
func checkInput(in io.Reader, rejected string) (int64, error) {
	file, isFile := in.(*os.File)
	if !isFile {
		return 0, nil
	}

	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return 0, err
	}

	if other, err := os.Stat(rejected); err == nil && os.SameFile(info, other) {
		return 0, fmt.Errorf("--rejected %s: must differ from the input file", rejected)
	}

	return info.Size(), nil
}
