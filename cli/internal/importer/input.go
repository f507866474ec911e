package importer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"tandem/cli/internal/bulk"
	"tandem/cli/userfile"
	"tandem/cli/userfile/codec"
	"tandem/client/httpapi"
	"tandem/shard"
	"tandem/shard/attributes"
	"tandem/wire/api"
)

// maxInvalidStart is how many invalid lines a file may start with before the import gives up on it.
const maxInvalidStart = 1000

// fileUser is one user read from the input.
type fileUser struct {
	userfile.Record
	// offset is roughly how many input bytes have been read, for estimating the remaining time. It stays 0 until more
	// has been read than userfile.Open consumed. For a workbook it is always 0, because Open consumes the whole file.
	offset int64

	mayBeKnown bool // it has no id of its own, and the cluster may have had users before the import

	isErased bool // the cluster has erased the id that it has in the file, or that is derived from it
}

// userReader returns the next user, or io.EOF at the end. Any error is final.
type userReader func() (fileUser, error)

// readInput returns a reader of the users from --first on. It opens the input at the first call, which may block.
func readInput(ctx context.Context, in io.Reader, gateway httpapi.Client, flags Flags, tempDir string) userReader {
	gateway = httpapi.WithContext(ctx, gateway)
	isOnline := usesCluster(flags)

	options := flags.Options
	options.TempDir = tempDir
	options.Replaces = flags.OnConflict == conflictReplace
	options.Merges = flags.OnConflict == conflictMerge

	var offset int64 // bytes read from in
	counted := codec.ReaderFunc(func(p []byte) (int, error) {
		n, err := in.Read(p)
		offset += int64(n)
		return n, err
	})

	var (
		next       userfile.Reader
		opened     int64             // bytes that userfile.Open consumed; for a workbook, the whole file
		isPrepared bool              // there has been a valid user
		wasEmpty   bool              // the cluster is known to have had no users then
		links      map[string]string // from readLinks, once a password hash needs them
	)
	check := validation{anyValid: flags.First > 1}
	erased := erasures{hashes: map[string]bool{}, ends: map[int]shard.Position{}}

	return func() (user fileUser, err error) {
		if next == nil {
			read, err := userfile.Open(counted, options)
			if err != nil {
				return fileUser{}, err
			}
			opened = offset
			next = read
			if !flags.TrustEdits {
				next = compareRows(read, tempDir)
			}
		}
		if check.invalid == maxInvalidStart {
			return fileUser{}, fmt.Errorf("none of the first %d users is valid; see the reasons above", check.invalid)
		}

		for isBeforeFirst := true; isBeforeFirst; isBeforeFirst = user.Line < flags.First {
			user.Record, err = next()
			if err != nil {
				return fileUser{}, err
			}
		}
		if offset > opened && user.Change.Base == "" { // an editable export is read ahead
			user.offset = offset
		}

		isValid := validate(&check, &user, &flags)
		if check.anyValid && !isPrepared {
			isPrepared = true
			wasEmpty = user.FormerID != "" && isOnline && isEmptyCluster(ctx, gateway)
		}

		hasOnlyFormerID := user.FormerID != "" && flags.Match == ""
		user.mayBeKnown = isValid && hasOnlyFormerID && !wasEmpty

		needsLinks := user.HashOf != "" && (isOnline || options.Replaces)
		if needsLinks && links == nil {
			links = readLinks(ctx, flags.Flags, options.Note)
		}
		if id, isLinked := links[user.HashOf]; isLinked {
			user.ID = id
			user.Text = withID(user.Text, id)
		}

		if user.ID != "" && !flags.AllowErased {
			err = updateErasures(ctx, gateway, &erased, &flags, user.ID, user.FormerID)
			user.isErased = isErased(&erased, user.ID) || isErased(&erased, user.FormerID)
		}

		return user, err
	}
}

// usesCluster reports whether an import may ask the cluster about any line. Most dry runs need none.
func usesCluster(flags Flags) bool { return !flags.DryRun || flags.OnConflict == conflictMerge }

// ask makes a request, and repeats it after temporary failures if the import needs the cluster.
func ask(ctx context.Context, flags *Flags, request func() error) error {
	if !usesCluster(*flags) {
		return request()
	}
	return bulk.KeepTrying(ctx, request)
}

// validation is the state of checking the users before they are sent.
type validation struct {
	decoder api.UserDecoder
	// anyValid is whether a valid user has been seen. It starts as true in a resumed import, so that maxInvalidStart
	// does not apply there.
	anyValid bool
	invalid  int // users before the first valid one
}

// validate reports whether nothing is known to be wrong with a user, and otherwise leaves the reason in it. Once a file
// has had a valid user, those that a gateway will be asked to create as they are need no check here.
func validate(v *validation, user *fileUser, flags *Flags) bool {
	isLeftToGateway := !flags.DryRun && !user.OnlyChanges && flags.Match == ""
	mustValidate := !v.anyValid || !isLeftToGateway
	if user.Malformed == nil && user.Invalid == nil && mustValidate {
		user.Invalid = validateUser(&v.decoder, user.Text)
	}

	isValid := user.Malformed == nil && user.Invalid == nil
	v.anyValid = v.anyValid || isValid
	if !v.anyValid {
		v.invalid++
	}

	return isValid
}

// validateUser applies a gateway's rules for a new user. The file's reader knows whether that needs a group.
func validateUser(decoder *api.UserDecoder, text []byte) error {
	user, _, bad, err := api.DecodeUser(decoder, text, shard.HasName|shard.HasEmail)
	if user.Attributes != "" && shard.RecordText(&user) > shard.MaxText {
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
