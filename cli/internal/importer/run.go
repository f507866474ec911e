// Package importer creates, merges and replaces the users of a file. One goroutine reads the file and cuts it into
// batches, several send those, and Run collects the results.
package importer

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

	"tandem/cli/internal/command"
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

// Flags are the flags of "tandem import", whose help describes them.
type Flags struct {
	httpapi.Flags
	userfile.Options
	command.SummaryFlags
	File, Rejected     string
	DryRun, TrustEdits bool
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
	askUnique := func() ([]string, bool, error) { return httpapi.UniqueFields(httpapi.WithContext(ctx, gateway)) }
	go cutBatches(ctx, readInput(ctx, in, gateway, flags, tempDir, pool.Notes), askUnique, flags, pool.Batches)

	summary, err := collectResults(flags, size, pool, cancel, std.Log)
	command.PrintSummary(std.Out, flags.SummaryFlags, summary)

	return err
}

// withDefaults fills in the flags whose defaults depend on --from or --match.
func withDefaults(flags Flags) Flags {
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
func readInput(ctx context.Context, in io.Reader, gateway httpapi.Client, flags Flags, tempDir string,
	notes chan<- string) userReader {
	options := flags.Options
	options.TempDir, options.Replaces = tempDir, flags.OnConflict == conflictReplace
	options.Merges = flags.OnConflict == conflictMerge && !flags.isImplied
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
