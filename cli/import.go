package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"tandem/cli/internal/lookup"
	"tandem/cli/userfile"
	"tandem/cli/userfile/codec"
	"tandem/client/httpapi"
	"tandem/gateway/api"
	"tandem/internal/scratch"
	"tandem/shard"
	"tandem/shard/attributes"
	"tandem/wire"
	"tandem/wire/proc"
)

// importFlags are the flags of "tandem import".
type importFlags struct {
	httpapi.Flags
	File        string       `arg:"" help:"File to read, or - for standard input."`
	From        string       `help:"System that exported the file: auth0, firebase, keycloak, cognito, supabase, clerk, kratos, django or pocketbase. Keeps ids, names, times and all other fields, and makes credentials private." enum:",auth0,firebase,keycloak,cognito,supabase,clerk,kratos,django,pocketbase" default:"" placeholder:"SYSTEM" env:"-"`
	Format      string       `help:"ndjson, json, csv, tsv or xlsx. The default is detected from the content." enum:",ndjson,json,csv,tsv,xlsx" default:"" placeholder:"FORMAT"`
	Encoding    string       `help:"Encoding of the file, such as windows-1251. UTF-8, UTF-16 and Windows-1252 are detected." placeholder:"NAME"`
	Map         []string     `help:"Where the id, name, email, group, attributes, time created or, with --from, password is: a column as in 'name=Full name', a path as in email=contact.mail, or several as in name=first+last. 'id=' ignores the file's ids. Repeatable." placeholder:"FIELD=COLUMN"`
	Columns     []string     `help:"Titles for a table that has no header, such as id,name,email." placeholder:"TITLE" env:"-"`
	Array       string       `help:"Path of the users in a JSON document, such as data.people. The default is detected." placeholder:"PATH" env:"-"`
	Model       string       `help:"Model of the accounts in a dump of Django, such as shop.user. Needed if several look like accounts." placeholder:"NAME" env:"-"`
	Omit        []string     `help:"Column, top-level JSON field or attribute to leave out. Repeatable." placeholder:"NAME"`
	Attributes  bool         `help:"Keep all other columns or JSON fields as attributes. One named attributes is always read."`
	Type        []string     `help:"Type of a column or top-level JSON field that becomes an attribute: number, boolean, time or json, as in logins=number. Repeatable." placeholder:"COLUMN=TYPE" env:"-"`
	Null        []string     `help:"Text that stands for no value, such as NULL. Repeatable." placeholder:"TEXT" sep:"none" env:"-"`
	Group       *decimal     `help:"Group for the users whose group is missing, empty or null." placeholder:"N" env:"-"`
	KeepCreated bool         `help:"Give the users the creation times that export --meta wrote, or those in --map created=COLUMN."`
	TimeZone    string       `help:"Zone of the times that have none, such as UTC, Europe/Berlin or +01:00." placeholder:"ZONE"`
	DateOrder   string       `help:"dmy or mdy. Needed if a date is ambiguous, such as 05/04/2023." enum:",dmy,mdy" default:"" placeholder:"ORDER"`
	Decimal     string       `help:"Decimal mark in the file: point or comma. Needed if a number is ambiguous, such as 1,200." enum:",point,comma" default:"" placeholder:"MARK"`
	Sheet       string       `help:"Sheet to read from an xlsx file. Needed if several sheets have the columns name, email and group." placeholder:"NAME"`
	DryRun      bool         `name:"dry-run" help:"Check the file and show its first users, without contacting the gateway. For edits, --match, --on-conflict merge, or replace with --from, read the stored users and show the differences."`
	Match       string       `help:"Find existing users by email, or by a unique attribute such as attributes.username, instead of by id. They keep their ids, and other lines create users." placeholder:"FIELD" env:"-"`
	OnConflict  conflictMode `help:"What to do if a user exists: fail rejects the line, skip keeps the user, merge changes only what the file has, replace overwrites all of it but its private attributes and, with --from, its group. The default is fail, or merge with --from or --match. By default, a file from export --editable has its edits applied." enum:",fail,skip,merge,replace" default:"" placeholder:"MODE"`
	TrustEdits  bool         `help:"In a file from export --editable, also apply the edits that look like accidents in a spreadsheet, such as moved cells or lost zeros." env:"-"`
	First       int          `help:"Line number to start at. An interrupted import prints the value to resume with." default:"1"`
	Rejected    string       `help:"File to which rejected lines are appended, with the reasons." default:"rejected.ndjson"`
	summaryFlags

	isImplied  bool         // --on-conflict was not given, nor --match
	matchField lookup.Field // from openMatch
}

const (
	importSenders = 4 // batches in flight
	exitRejected  = 1
)

// Help returns the details that kong prints for the command.
func (importFlags) Help() string {
	return "Creates users through a gateway. The file is JSON, CSV, TSV or xlsx, optionally compressed with gzip, and " +
		"has the fields name, email, group and optionally id and attributes. A line is rejected in every mode if " +
		"another user has its value of a unique field. " +
		"Exit code: 0 all lines imported, 1 some lines rejected, 2 incomplete (the output shows how to resume)."
}

// Run runs "tandem import".
func (given importFlags) Run(std streams) error {
	flags := withDefaults(given)
	gateway, err := httpapi.NewBulk(flags.Flags, requestTimeout)
	if err != nil {
		return exitError{ExitIncomplete, err}
	}

	if flags.OnConflict == conflictReplace {
		warning := "warning: replacing users undoes their changes and deletions since the file was written"
		if flags.From == "" {
			warning += "; to apply only your edits, start from export --editable"
		}
		fmt.Fprintln(std.log, warning)
	}

	in := std.in
	if flags.File != "-" {
		file, err := os.Open(flags.File)
		if err != nil {
			return exitError{ExitIncomplete, err}
		}
		defer file.Close()
		in = file
	}

	size, err := checkInput(in, flags.Rejected)
	if err != nil {
		return exitError{ExitIncomplete, err}
	}

	// Remove the temporary directory here, although only the goroutine that reads the input uses it. An interrupted
	// import exits without waiting for that goroutine, so cleanup there might never run.
	tempDir := filepath.Join(scratch.Dir(), "tandem-import-"+rand.Text())
	defer os.RemoveAll(tempDir)

	ctx, cancel := cancelOnSignal()
	defer cancel()

	flags.matchField, err = openMatch(gateway, flags)
	if err != nil {
		return exitError{ExitIncomplete, fmt.Errorf("--match %q: %w", flags.Match, err)}
	}
	senders := importSenders
	if flags.Match != "" && flags.matchField.Scans {
		senders = 1 // a gateway runs few scans at once
		fmt.Fprintln(std.log, "note: matching scans all users many times; in a large cluster, first run "+
			"`tandem index create email`")
	}

	defer runtime.KeepAlive(proc.Ballast())
	pool := startSenders(ctx, senders, gateway, flags)
	askUnique := func() ([]string, bool, error) { return httpapi.UniqueFields(httpapi.WithContext(ctx, gateway)) }
	go cutBatches(ctx, readInput(ctx, in, gateway, flags, tempDir, pool.notes), askUnique, flags, pool.batches)

	summary, err := collectResults(flags, size, pool, cancel, std.log)
	printSummary(std.out, flags.summaryFlags, summary)

	return err
}

// withDefaults fills in the flags whose defaults depend on --from or --match.
func withDefaults(flags importFlags) importFlags {
	if flags.Match != "" {
		flags.OnConflict = cmp.Or(flags.OnConflict, conflictMerge)
	}
	flags.isImplied = flags.OnConflict == ""
	if flags.From != "" {
		flags.OnConflict, flags.KeepCreated = cmp.Or(flags.OnConflict, conflictMerge), true
	}
	flags.OnConflict = cmp.Or(flags.OnConflict, conflictFail)

	return flags
}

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

// maxInvalidStart is how many invalid lines a file may start with before the import gives up on it.
const maxInvalidStart = 1000

// fileUser is one user read from the input.
type fileUser struct {
	userfile.Record
	// offset is roughly how many input bytes have been read, for estimating the remaining time. It stays 0 until more
	// has been read than userfile.Open consumed. For a workbook it is always 0, because Open consumes the whole file.
	offset int64

	mayBeKnown bool // it has no id of its own, and the cluster may have had users before the import
}

// userReader returns the next user, or io.EOF at the end. Any error is final.
type userReader func() (fileUser, error)

// readInput returns a reader of the users from --first on. It opens the input at the first call, which may block. It
// makes credentials private before it returns the first valid user, and so not for a file that is refused.
func readInput(ctx context.Context, in io.Reader, gateway httpapi.Client, flags importFlags, tempDir string,
	notes chan<- string) userReader {
	options := userfile.Options{Format: flags.Format, Encoding: flags.Encoding, Decimal: flags.Decimal,
		Sheet: flags.Sheet, Map: flags.Map, TempDir: tempDir, Group: (*int64)(flags.Group),
		Attributes: flags.Attributes, KeepCreated: flags.KeepCreated, Replaces: flags.OnConflict == conflictReplace,
		Merges: flags.OnConflict == conflictMerge && !flags.isImplied, From: flags.From, Columns: flags.Columns,
		Array: flags.Array, Model: flags.Model, Omit: flags.Omit, TimeZone: flags.TimeZone, DateOrder: flags.DateOrder,
		Types: flags.Type, Nulls: flags.Null}
	options.Match = flags.Match
	options.Note = func(note string) {
		select {
		case notes <- note:
		case <-ctx.Done():
		}
	}

	var offset int64
	counted := codec.ReaderFunc(func(p []byte) (int, error) {
		n, err := in.Read(p)
		offset += int64(n)
		return n, err
	})

	var next userfile.Reader
	var decoder api.UserDecoder
	var opened int64 // bytes that userfile.Open consumed; for a workbook, the whole file
	// anyValid is whether a valid user has been seen. It starts as true in a resumed import, so that maxInvalidStart
	// does not apply there.
	anyValid := flags.First > 1
	invalid := 0
	isPrepared, wasEmpty := false, false
	isOnline := !flags.DryRun || options.Merges
	if isOnline {
		options.PrivateKeys = func() ([]string, error) { return httpapi.PrivateKeys(httpapi.WithContext(ctx, gateway)) }
	}
	var links map[string]string
	secrets := map[string]bool{}

	return func() (user fileUser, err error) {
		if next == nil {
			var read userfile.Reader
			read, err = userfile.Open(counted, options)
			opened = offset
			next = read
			if !flags.TrustEdits {
				next = compareRows(read, tempDir)
			}
		}
		if invalid == maxInvalidStart {
			err = fmt.Errorf("none of the first %d users is valid; see the reasons above", invalid)
		}

		for err == nil {
			user.Record, err = next()
			if user.Line >= flags.First {
				break
			}
		}
		if err != nil {
			return fileUser{}, err
		}
		if offset > opened && user.Change.Base == "" { // an editable export is read ahead
			user.offset = offset
		}

		mustValidate := flags.DryRun || !anyValid || user.OnlyChanges || flags.Match != ""
		if user.Malformed == nil && user.Invalid == nil && mustValidate {
			user.Invalid = validateUser(&decoder, user.Text)
		}
		isValid := user.Malformed == nil && user.Invalid == nil
		anyValid = anyValid || isValid
		if !anyValid {
			invalid++
		}

		if anyValid && !isPrepared {
			isPrepared = true
			wasEmpty = user.FormerID != "" && isOnline && isEmptyCluster(ctx, gateway)
			err = markCredentials(httpapi.WithContext(ctx, gateway), flags, options.Note)
		}
		if isValid && err == nil {
			err = markSecrets(httpapi.WithContext(ctx, gateway), user.Secrets, secrets, flags, options.Note)
		}
		user.mayBeKnown = isValid && user.FormerID != "" && !wasEmpty && flags.Match == ""

		if user.HashOf != "" && links == nil && (isOnline || options.Replaces) {
			links = readLinks(ctx, flags.Flags, options.Note)
		}
		if id, isLinked := links[user.HashOf]; isLinked {
			user.Text, user.ID = withID(user.Text, id), id
		}

		return user, err
	}
}

// validateUser applies a gateway's rules for a new user. The file's reader knows whether that needs a group.
func validateUser(decoder *api.UserDecoder, text []byte) error {
	user, _, bad, err := api.DecodeUser(decoder, text, wire.HasName|wire.HasEmail)
	if user.Attributes != "" && shard.RecordText((*shard.Record)(&user)) > shard.MaxText {
		bad = append(bad, api.FieldError{Field: "attributes", Detail: attributes.TooLarge})
	}
	if err != nil || len(bad) == 0 {
		return err
	}

	var reasons []string
	for _, field := range bad {
		reasons = append(reasons, strings.TrimPrefix(field.Field+": "+field.Detail, ": "))
	}
	return errors.New(strings.Join(reasons, "; "))
}
