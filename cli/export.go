package cli

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"tandem/cli/progress"
	"tandem/cli/userfile"
	"tandem/client/httpapi"
	"tandem/wire/proc"
)

// exportFlags are the flags of "tandem export".
type exportFlags struct {
	httpapi.Flags
	File       string `arg:"" optional:"" help:"File to write, or - for standard output." default:"-"`
	Format     string `help:"ndjson, csv, tsv or xlsx. The default follows the file's extension, and is otherwise ndjson." enum:",ndjson,csv,tsv,xlsx" default:""`
	Raw        bool   `help:"Write CSV and TSV without the apostrophes that keep a spreadsheet from running values as formulas."`
	Attributes bool   `help:"Add a column with the attributes as JSON to CSV, TSV and xlsx. NDJSON always has them."`
	Meta       bool   `help:"Add the times when each user was created and updated, which import --keep-created reads."`
	After      string `help:"Checkpoint to resume at, as printed by an interrupted export."`
	searchFlags
}

// maxPageUsers is the largest page that a gateway returns.
const maxPageUsers = 1000

// errOutput marks a failed write, which may have left a partial line.
var errOutput = errors.New("cannot write the output")

// Help returns the details that kong prints for the command.
func (exportFlags) Help() string {
	return "Writes the users as one JSON object per line, or as CSV, TSV or xlsx, with gzip if FILE ends in .gz. " +
		"It reads them from a gateway page by page, so the result is not a point-in-time snapshot. It writes " +
		"FILE.part and renames it to FILE when complete. " +
		"Exit code: 0 complete, 2 incomplete (the output shows why, and how to resume if users were written)."
}

// Run runs "tandem export".
func (flags exportFlags) Run(std streams) error {
	gateway, err := httpapi.NewBulk(flags.Flags, requestTimeout)
	if err != nil {
		return exitError{ExitIncomplete, err}
	}

	at, err := parseCheckpoint(flags.After)
	if err != nil {
		return exitError{ExitIncomplete, err}
	}

	// An export must not be resumed with a different filter or other columns. So the checksum in a printed checkpoint is
	// XORed with filterSum, and matches the file again only if they are the same. Without such flags, filterSum is 0.
	filter := searchQuery(flags.searchFlags)
	settings := filter.Encode()
	if flags.Attributes || flags.Meta {
		settings += fmt.Sprint(" ", flags.Attributes, flags.Meta)
	}
	filterSum := crc32.ChecksumIEEE([]byte(settings))
	if at.cursor != "" {
		at.crc ^= filterSum
	}

	form := userfile.FormOf(flags.File, flags.Format, flags.Raw)
	form.Attributes, form.Meta = flags.Attributes, flags.Meta
	if flags.Meta {
		gateway = httpapi.WithMeta(gateway)
	}
	if form.Format == userfile.XLSX && at.cursor != "" {
		return exitError{ExitIncomplete, errors.New("--after: a workbook cannot be resumed; start again without --after")}
	}

	var file *os.File
	if flags.File != "-" {
		file, err = openExport(flags.File, at)
		if err != nil {
			return exitError{ExitIncomplete, err}
		}
		defer file.Close()
		std.out = file
	}
	isPart := file != nil && file.Name() != flags.File

	// Resume in the format that the .part file already has. It can differ from form if the flags have changed, or if
	// the file was begun by an earlier release, which ignored the extensions .gz and .tsv.
	if isPart && at.cursor != "" {
		begun := userfile.FormOfPart(file, form)
		if begun != form {
			fmt.Fprintf(std.log, "note: resuming %s in its existing format: %s, gzip %t\n",
				file.Name(), begun.Format, begun.Gzip)
		}
		form = begun
	}

	at, err = exportUsers(gateway, filter, form, at, std)
	if err == nil && isPart {
		err = publishExport(file)
	}
	if err == nil {
		return nil
	}

	fmt.Fprintln(std.log, proc.Program()+": export incomplete:", err)
	if form.Format == userfile.XLSX {
		at = checkpoint{}
	}

	switch {
	case at.cursor == "" && isPart:
		_ = os.Remove(file.Name()) // there is nothing to resume
	// A failed write may leave a partial last line. Resuming can truncate that line only in a .part file, so any other
	// output gets no checkpoint after such a failure.
	case at.cursor != "" && (isPart || !errors.Is(err, errOutput)):
		fmt.Fprintf(std.log, "resume with --after '"+checkpointFormat+"'\n", at.users, at.bytes, at.crc^filterSum, at.cursor)
	}

	return exitError{code: ExitIncomplete}
}

// exportUsers writes the users after a checkpoint, page by page. After an error, it returns the checkpoint from which
// the export can resume.
func exportUsers(gateway httpapi.Client, filter url.Values, form userfile.Form, at checkpoint, std streams) (
	checkpoint, error) {
	// Catch signals only if the output cannot block. A canceled context does not interrupt a blocked write, so on a
	// pipe Ctrl-C must still kill the process.
	ctx := context.Background()
	if !mayBlock(std.out) {
		var cancel context.CancelFunc
		ctx, cancel = cancelOnSignal()
		defer cancel()
	}

	start := time.Now()
	resumedAt := at.users
	nextReport := start.Add(progressInterval)
	encode := userfile.NewEncoder(form)

	leftOut := 0
	defer func() {
		if leftOut > 0 {
			fmt.Fprintf(std.log, "warning: left out the attributes of %d of the users; to keep them, use --attributes\n",
				leftOut)
		}
	}()

	for limit := maxPageUsers; ; {
		page, nextLimit, err := fetchPage(ctx, gateway, filter, at.cursor, limit, std.log)
		if err != nil {
			return at, err
		}
		limit = nextLimit

		if form.Format == userfile.XLSX && page.Total > userfile.MaxWorkbookUsers {
			return at, fmt.Errorf("a workbook holds at most %d users, found %d; export as CSV or NDJSON",
				userfile.MaxWorkbookUsers, page.Total)
		}

		text, stripped, err := encode(page.Users, at.cursor == "", page.Next == "")
		if err == nil {
			_, err = std.out.Write(text)
		}
		if err != nil {
			return at, fmt.Errorf("%w: %w", errOutput, err)
		}

		leftOut += stripped
		users := at.users + len(page.Users)
		if page.Next == "" {
			fmt.Fprintf(std.log, "%d exported in %v\n", users, time.Since(start).Round(time.Millisecond))
			return at, nil
		}
		at = checkpoint{users, at.bytes + int64(len(text)), crc32.Update(at.crc, crc32.IEEETable, text), page.Next}

		if now := time.Now(); now.After(nextReport) {
			update := progress.Update{Unit: "users", Done: int64(users), Total: int64(page.Total), Resumed: int64(resumedAt)}
			fmt.Fprintln(std.log, progress.Describe(update, now.Sub(start)))
			nextReport = now.Add(progressInterval)
		}
	}
}

// fetchPage returns the page after a cursor, and how many users to request for the next page. It retries temporary
// failures, with smaller pages if the connection seems too slow.
func fetchPage(ctx context.Context, gateway httpapi.Client, filter url.Values, cursor string, limit int,
	log io.Writer) (
	httpapi.Page, int, error) {
	reached := time.Now()
	noted := false

	for retries := 0; ctx.Err() == nil; retries++ {
		start := time.Now()
		query := url.Values{"limit": {strconv.Itoa(limit)}, "after": {cursor}}
		if filter.Has("id") { // such a list is not paged
			clear(query)
		}
		maps.Copy(query, filter)
		page, err := httpapi.ListUsers(gateway, query)

		switch {
		case err == nil && retries == 0 && time.Since(start) < quickRequest:
			return page, min(2*limit, maxPageUsers), nil
		case err == nil || retries >= maxRetries || errors.Is(err, httpapi.ErrPermanent):
			return page, limit, err
		case !errors.Is(err, httpapi.ErrUnreachable):
			reached = time.Now()
		case time.Since(reached) > requestTimeout:
			return page, limit, err
		case !noted:
			fmt.Fprintln(log, "note:", unreachableNote(err))
			noted = true
		}

		if httpapi.MayBeTooSlow(err) {
			limit = max(limit/4, 1)
		}
		time.Sleep(retryDelay)
	}

	return httpapi.Page{}, limit, errInterrupted
}

// partSuffix is appended to the file's name while an export is being written. The file gets its final name only when it
// is complete, so a failed export does not destroy the previous file.
const partSuffix = ".part"

// checkpoint is a position in an export. The zero value is the start.
type checkpoint struct {
	users  int
	bytes  int64
	crc    uint32 // checksum of the bytes written so far
	cursor string // the API's cursor for the next page
}

// checkpointFormat is the syntax of --after. Checkpoints printed by earlier releases must stay valid.
const checkpointFormat = "%d:%d:%x:%s"

func parseCheckpoint(text string) (c checkpoint, err error) {
	if text == "" {
		return c, nil
	}
	if _, err = fmt.Sscanf(text, checkpointFormat, &c.users, &c.bytes, &c.crc, &c.cursor); err != nil {
		return c, fmt.Errorf("--after %q: expected a checkpoint printed by an interrupted export", text)
	}
	return c, nil
}

// descriptorPath matches paths that name an open file descriptor, such as /dev/stdout or /dev/fd/3.
var descriptorPath = regexp.MustCompile(`^/(dev/std(out|err)|(dev|proc/\w+)/fd/\d+)$`)

// openExport opens the temporary file path.part, with the owner and permissions of the file it will replace. If path is
// a pipe, device or file descriptor, path itself is opened.
func openExport(path string, at checkpoint) (*os.File, error) {
	old, statErr := os.Stat(path)
	exists := statErr == nil
	if exists && (!old.Mode().IsRegular() || descriptorPath.MatchString(path)) {
		return os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	}

	if _, err := os.Lstat(path); err == nil {
		path, err = filepath.EvalSymlinks(path)
		if err != nil {
			return nil, fmt.Errorf("cannot resolve the output file's symbolic links: %w", err)
		}
	}

	path += partSuffix
	if at.cursor != "" {
		return reopenPart(path, at)
	}

	_ = os.Remove(path) // remove an earlier export's .part file; if this fails, so does the exclusive create below
	if !exists {
		return os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	}

	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}

	// Copy the old file's group, mode and owner as far as permitted. If the group cannot be copied, the mode stays
	// 0600. Only root can change the owner.
	owner := old.Sys().(*syscall.Stat_t)
	if err := file.Chown(-1, int(owner.Gid)); err == nil {
		_ = file.Chmod(old.Mode())
		_ = file.Chown(int(owner.Uid), -1)
	}

	return file, nil
}

// reopenPart opens an interrupted export's .part file, verifies its checksum, and truncates it to the checkpoint.
func reopenPart(path string, at checkpoint) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}

	sum := crc32.NewIEEE()
	if _, err = io.CopyN(sum, file, at.bytes); err == io.EOF || err == nil && sum.Sum32() != at.crc {
		err = fmt.Errorf("--after: %s does not match the checkpoint, or a filter, --attributes or --meta has "+
			"changed; start again without --after", path)
	}
	if err == nil {
		err = file.Truncate(at.bytes)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// publishExport gives a complete .part file its final name. It fails if another export has replaced that file.
func publishExport(part *os.File) error {
	if err := part.Sync(); err != nil {
		return err
	}

	written, err := part.Stat()
	named, statErr := os.Stat(part.Name())
	if err != nil || statErr != nil || !os.SameFile(written, named) {
		return fmt.Errorf("%s was replaced or removed during the export", part.Name())
	}

	return os.Rename(part.Name(), strings.TrimSuffix(part.Name(), partSuffix))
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
