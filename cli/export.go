package cli

import (
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/url"
	"os"
	"regexp"
	"runtime"
	"time"

	"github.com/alecthomas/kong"

	"tandem/cli/internal/bulk"
	"tandem/cli/internal/command"
	"tandem/cli/progress"
	"tandem/cli/userfile"
	"tandem/client/httpapi"
	"tandem/internal/proc"
	"tandem/internal/shell"
	"tandem/wire/api"
)

// exportFlags are the flags of "tandem export".
type exportFlags struct {
	httpapi.Flags
	File       string `arg:"" optional:"" help:"File to write, or - for standard output." default:"-"`
	Format     string `help:"ndjson, json (one array), csv, tsv or xlsx. The default is ndjson, unless the file's extension is one of the last three." enum:",ndjson,json,csv,tsv,xlsx" default:"" placeholder:"FORMAT"`
	Raw        bool   `help:"Write CSV and TSV without the apostrophes that keep a spreadsheet from running values as formulas."`
	Attributes bool   `help:"Add a column with the attributes as JSON to CSV, TSV and xlsx."`
	Meta       bool   `help:"Add the times when each user was created and updated, which import --keep-created reads."`
	Private    bool   `help:"Include the private attributes, which an import keeps private. The token needs the permission private." env:"-"`
	Editable   bool   `help:"Write a table with attributes and checksums, from which import applies only what was edited." env:"-"`
	After      string `help:"Checkpoint to resume at, as printed by an interrupted export." placeholder:"CHECKPOINT"`
	searchFlags
	command.SummaryFlags
}

// exportSummary is the result of "tandem export".
type exportSummary struct {
	File              string `json:"file"`
	Format            string `json:"format"`
	Exported          int    `json:"exported"`          // includes the users before --after
	AttributesLeftOut int    `json:"attributesLeftOut"` // how many users of this run lost their attributes

	PrivateLeftOut []string `json:"privateLeftOut,omitempty"` // keys
	command.Outcome
}

// Help returns the details that kong prints for the command.
func (exportFlags) Help() string {
	return "Writes the users as JSON lines, a JSON array, CSV, TSV or xlsx, with gzip if FILE ends in .gz. " +
		"It reads them from a gateway page by page, so the result is not a point-in-time snapshot. It writes " +
		"FILE.part and renames it to FILE when complete. " +
		"Exit code: 0 complete, 2 incomplete (the output shows why, and how to resume if users were written)."
}

// Validate is called by kong.
func (flags exportFlags) Validate(parsed *kong.Context) error {
	if flags.Output == "json" && stdoutPath.MatchString(flags.File) {
		return errors.New("-o json prints a summary to standard output, so the users need a FILE; to print them as " +
			"a JSON array, use --format json")
	}

	format := userfile.FormOf(flags.File, flags.Format, false).Format
	if flags.Editable && (format == userfile.NDJSON || format == userfile.JSON || flags.Private) {
		return errors.New("--editable needs the format xlsx, csv or tsv, and cannot be used with --private")
	}

	return flags.searchFlags.Validate(parsed)
}

var (
	stdoutPath = regexp.MustCompile(`^(-|/dev/stdout|/(dev|proc/self)/fd/1)$`)
	jsonName   = regexp.MustCompile(`(?i)\.json(\.gz)?$`)
)

// Run runs "tandem export".
func (flags exportFlags) Run(std command.Streams) error {
	filter := searchQuery(flags.searchFlags)
	gateway, err := newExportClient(flags, filter)
	if err != nil {
		return command.Exit(ExitIncomplete, err)
	}

	form := exportForm(flags)
	settingsSum := sumSettings(flags, filter)
	at, err := resumePoint(flags.After, settingsSum, form)
	if err != nil {
		return command.Exit(ExitIncomplete, err)
	}

	var part *os.File // nil unless the output is a .part file
	out := std.Out.To // an export reports a failed write itself
	if flags.File != "-" {
		file, err := openExport(flags.File, at)
		if err != nil {
			return command.Exit(ExitIncomplete, err)
		}
		defer file.Close()

		out = file
		if file.Name() != flags.File {
			part = file
		}
	}
	if part != nil && at.cursor != "" {
		form = resumedForm(part, form, std.Log)
	}

	if flags.Format == "" && form.Format == userfile.NDJSON && jsonName.MatchString(flags.File) {
		fmt.Fprintf(std.Log, "note: %s gets one JSON object per line; for a single array, use --format json\n", flags.File)
	}

	start := time.Now()
	at, summary, err := exportUsers(showingWarnings(gateway, std.Log), filter, form, at, out, std.Log)
	if summary.AttributesLeftOut > 0 {
		fmt.Fprintf(std.Log, "warning: left out the attributes of %d of the users; to keep them, use --attributes\n",
			summary.AttributesLeftOut)
	}
	if err == nil && !flags.Private { // asked last, because an attribute may become private during the export
		summary.PrivateLeftOut = notePrivate(gateway, std.Log)
	}
	if err == nil && part != nil {
		err = publishExport(part)
	}

	summary.File = flags.File
	summary.Outcome = command.Outcome{Complete: err == nil, Seconds: command.SecondsSince(start)}
	if err == nil {
		command.PrintSummary(std.Out, flags.SummaryFlags, summary)
		return nil
	}

	fmt.Fprintln(std.Log, proc.Program()+": export incomplete:", printable(err.Error()))
	if canResume(at, form, part != nil, err) {
		after := fmt.Sprintf(checkpointFormat, at.users, at.bytes, at.crc^settingsSum, at.cursor)
		fmt.Fprintf(std.Log, "resume with --after %s\n", shell.Quote(after))
		summary.Resume = []string{"--after", after}
	} else if part != nil {
		_ = os.Remove(part.Name()) // the next export would replace it
	}
	command.PrintSummary(std.Out, flags.SummaryFlags, summary)

	return command.Exit(ExitIncomplete, nil)
}

// newExportClient returns a client that reads the parts of users that the flags ask for.
func newExportClient(flags exportFlags, filter url.Values) (httpapi.Client, error) {
	timeout := command.RequestTimeout
	if filter.Has("filter") || filter.Has("order_by") {
		timeout += api.ScanTimeout // a scan sends nothing until its page is full
	}
	gateway, err := httpapi.NewBulk(flags.Flags, timeout)
	if err != nil {
		return gateway, err
	}

	if flags.Private {
		gateway = httpapi.WithPrivate(gateway)
	}
	if flags.Meta {
		gateway = httpapi.WithMeta(gateway)
	}

	return gateway, nil
}

// exportForm returns the format and the columns that the flags ask for.
func exportForm(flags exportFlags) userfile.Form {
	form := userfile.FormOf(flags.File, flags.Format, flags.Raw)
	form.Attributes = flags.Attributes || flags.Private || flags.Editable
	form.Meta = flags.Meta
	form.Editable = flags.Editable
	form.Private = flags.Private

	return form
}

// sumSettings returns a checksum of the filter and the flags that choose columns, or 0 if none is given.
//
// An export must not be resumed with other such settings. So the checksum in a printed checkpoint is XORed with this
// one, and matches the file again only if they are the same. Checkpoints of earlier releases depend on the exact text.
func sumSettings(flags exportFlags, filter url.Values) uint32 {
	settings := filter.Encode()
	if flags.Attributes || flags.Meta {
		settings += fmt.Sprint(" ", flags.Attributes, flags.Meta)
	}
	if flags.Private {
		settings += " private keys" // earlier releases did not list them, so their files must not be continued
	}
	if flags.Editable {
		settings += " editable"
	}

	return crc32.ChecksumIEEE([]byte(settings))
}

// resumePoint returns the checkpoint that --after names, or the start.
func resumePoint(after string, settingsSum uint32, form userfile.Form) (checkpoint, error) {
	at, err := parseCheckpoint(after)
	if err != nil || at.cursor == "" {
		return at, err
	}
	if form.Format == userfile.XLSX {
		return at, errors.New("--after: a workbook cannot be resumed; start again without --after")
	}
	at.crc ^= settingsSum

	return at, nil
}

// resumedForm returns the form that a .part file already has. That can differ from the wanted one if the flags have
// changed, or if the file was begun by an earlier release, which ignored the extensions .gz and .tsv.
func resumedForm(part *os.File, wanted userfile.Form, log io.Writer) userfile.Form {
	begun := userfile.FormOfPart(part, wanted)
	if begun != wanted {
		fmt.Fprintf(log, "note: resuming %s in its existing format: %s, gzip %t\n", part.Name(), begun.Format, begun.Gzip)
	}

	return begun
}

// canResume reports whether an export can go on from the checkpoint at which it has failed.
func canResume(at checkpoint, form userfile.Form, isPart bool, failure error) bool {
	if at.cursor == "" || form.Format == userfile.XLSX {
		return false
	}

	// A failed write may leave a partial last line, which resuming can truncate only in a .part file.
	return isPart || !errors.Is(failure, command.ErrOutput)
}

// exportUsers writes the users after a checkpoint, page by page, and counts them. After an error, it returns the
// checkpoint from which the export can resume.
func exportUsers(gateway httpapi.Client, filter url.Values, form userfile.Form, at checkpoint, out, log io.Writer) (
	checkpoint, exportSummary, error) {
	// Catch signals only if the output cannot block. A canceled context does not interrupt a blocked write, so on a
	// pipe Ctrl-C must still kill the process.
	ctx := context.Background()
	if !mayBlock(out) {
		var cancel context.CancelFunc
		ctx, cancel = command.CancelOnSignal()
		defer cancel()
	}
	defer runtime.KeepAlive(proc.Ballast())

	start := time.Now()
	resumedAt := at.users
	nextReport := start.Add(command.ProgressInterval)
	encode := userfile.NewEncoder(form, at.users)
	summary := exportSummary{Format: form.Format, Exported: at.users}

	for page, err := range bulk.Pages[jsontext.Value](ctx, gateway, filter, at.cursor, bulk.MaxPageUsers, log) {
		if err != nil {
			return at, summary, err
		}

		if form.Private { // asked after each page, because an attribute may become private during the export
			err := bulk.KeepTrying(ctx, func() error {
				keys, err := httpapi.PrivateKeys(gateway)
				userfile.AddPrivateKeys(page.Users, keys)
				return err
			})
			if err != nil {
				return at, summary, err
			}
		}

		if form.Format == userfile.XLSX && page.Total > userfile.MaxWorkbookUsers {
			return at, summary, fmt.Errorf("a workbook holds at most %d users, found %d; export as CSV or NDJSON",
				userfile.MaxWorkbookUsers, page.Total)
		}

		text, stripped, err := encode(page.Users, at.cursor == "", page.Next == "")
		if err == nil {
			err = writePage(out, text, at.bytes)
		}
		if err != nil {
			return at, summary, fmt.Errorf("%w: %w", command.ErrOutput, err)
		}

		users := at.users + len(page.Users)
		summary.Exported = users
		summary.AttributesLeftOut += stripped
		if page.Next == "" {
			break
		}
		at = checkpoint{
			users:  users,
			bytes:  at.bytes + int64(len(text)),
			crc:    crc32.Update(at.crc, crc32.IEEETable, text),
			cursor: page.Next,
		}

		if now := time.Now(); now.After(nextReport) {
			update := progress.Update{Unit: "users", Done: int64(users), Total: int64(page.Total), Resumed: int64(resumedAt)}
			fmt.Fprintln(log, progress.Describe(update, now.Sub(start)))
			nextReport = now.Add(command.ProgressInterval)
		}
	}
	fmt.Fprintf(log, "%d exported in %v\n", summary.Exported, time.Since(start).Round(time.Millisecond))

	return at, summary, nil
}

// mayBlock reports whether a write can block indefinitely, as on a pipe.
func mayBlock(out io.Writer) bool {
	file, isFile := out.(*os.File)
	if !isFile {
		return false
	}

	info, err := file.Stat()
	return err != nil || !info.Mode().IsRegular()
}
