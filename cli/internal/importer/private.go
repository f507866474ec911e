package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"tandem/cli/internal/bulk"
	"tandem/cli/internal/command"
	"tandem/cli/userfile"
	"tandem/cli/userfile/members"
	"tandem/client/httpapi"
	"tandem/internal/shell"
	"tandem/shard"
	"tandem/wire/api"
)

// An import publishes no secret. It makes the attribute private before it sends the first batch that has one. If it
// cannot, or if only a word suggests the secret, it stops at that batch, unless the line would show readers nothing
// new, as in an export of the same cluster.

var (
	errNotPrivate = errors.New("cannot make attributes private")
	errExposed    = errors.New("a secret")
)

// refusals has, by key, why an attribute stays public, or nil if it is private.
type refusals map[string]error

// openLines returns the lines that may be written, and have a secret whose attribute is untried or stays public.
func openLines(lines []fileLine, tried refusals) (open []*fileLine) {
	for i := range lines {
		line := &lines[i]
		isOpen := func(secret members.Secret) bool {
			refusal, isTried := tried[secret.Path[0]]
			return !isTried || (refusal != nil && !members.IsEmpty(members.At(line.Text, "attributes", secret.Path[0])))
		}
		if line.State != bulk.Rejected && line.State != bulk.Exists && slices.ContainsFunc(line.Secrets, isOpen) {
			open = append(open, line)
		}
	}

	return open
}

// protectSecrets makes the attributes private that have the evident secrets of a batch's valid lines. It tries each
// only once. It fails if the batch must not be sent, and does so before any change if it can foresee that.
func protectSecrets(ctx context.Context, gateway httpapi.Client, batch lineBatch, flags *Flags,
	note func(string)) error {
	lines, tried := batch.lines, batch.tried

	var listed []string
	err := ask(ctx, flags, func() (err error) {
		listed, err = httpapi.PrivateKeys(gateway)
		return err
	})
	isOnline := err == nil
	if !isOnline && usesCluster(*flags) {
		return fmt.Errorf("%w: %w", errNotPrivate, err)
	}

	known := maps.Clone(tried)
	for _, key := range listed {
		known[key] = nil
	}
	var stored map[string]api.User
	if isOnline {
		stored, err = dropUnwritten(gateway, openLines(lines, known), flags)
		if err != nil {
			return err
		}
	}

	paths := planMarks(ctx, openLines(lines, tried), tried, listed, isOnline, flags)
	if err := checkExposures(openLines(lines, tried), stored, tried); err != nil {
		return err
	}

	var failure error
	if !flags.DryRun {
		failure = markPrivate(gateway, paths, tried, listed)
	}
	var marked []string
	for _, path := range paths {
		if tried[path[0]] == nil && !slices.Contains(listed, path[0]) {
			marked = append(marked, describePath(path))
		}
	}
	noteMarked(marked, flags.DryRun, note) // also those before a failure

	return cmp.Or(failure, checkExposures(openLines(lines, tried), stored, tried))
}

// dropUnwritten gives those of some lines their final state that the gateway would not write, and returns the stored
// users. Such lines are not sent, because their users could be created or deleted meanwhile.
func dropUnwritten(gateway httpapi.Client, lines []*fileLine, flags *Flags) (map[string]api.User, error) {
	var decoder api.UserDecoder
	var ids []string
	for _, line := range lines {
		if err := validateUser(&decoder, line.Text); err != nil {
			reject(line, http.StatusUnprocessableEntity, err.Error())
		} else {
			ids = append(ids, line.ID)
		}
	}

	stored, err := readStored(gateway, ids)
	for _, line := range lines {
		switch _, exists := stored[line.ID]; {
		case err != nil, line.State == bulk.Rejected:
		case !exists && line.OnlyChanges:
			reject(line, http.StatusNotFound, describeAbsence(line))
		case exists && !line.merges && !overwrites(flags.OnConflict):
			line.State = bulk.Exists
			line.Status, line.Reason = http.StatusConflict, "user "+line.ID+" already exists"
		}
	}

	return stored, err
}

// planMarks adds to tried the attributes of the lines' secrets, unless they are public and only guessed. It returns the
// first path into each one that can be private.
func planMarks(ctx context.Context, lines []*fileLine, tried refusals, listed []string, isOnline bool,
	flags *Flags) (paths [][]string) {
	for _, line := range lines {
		for _, secret := range line.Secrets {
			key := secret.Path[0]
			if _, isTried := tried[key]; !isTried && (secret.Kind == members.Evident || slices.Contains(listed, key)) {
				tried[key], paths = shard.CheckPrivate(key), append(paths, secret.Path)
			}
		}
	}

	needed := len(listed)
	for key, refusal := range tried {
		if refusal == nil && !slices.Contains(listed, key) {
			needed++
		}
	}

	for _, path := range paths {
		key := path[0]
		switch {
		case tried[key] != nil:
			tried[key] = errors.New(`its name is too long, or has white space or one of . , + / " \; rename it, ` +
				"as --private KEY does")
		case slices.Contains(listed, key):
		case needed > shard.MaxPrivate:
			tried[key] = fmt.Errorf("at most %d attributes can be, and this file needs %d; put several into one object",
				shard.MaxPrivate, needed)
		case isOnline: // an application reads what stored users have, so an import must not hide it
			if isUsed, err := isStored(ctx, flags.Flags, key); err != nil {
				tried[key] = fmt.Errorf("cannot tell whether stored users have it: %w; run %s", err, addCommand(key))
			} else if isUsed {
				tried[key] = fmt.Errorf("stored users have it, and their readers would lose it; if they should, run %s",
					addCommand(key))
			}
		}
	}

	return slices.DeleteFunc(paths, func(path []string) bool { return tried[path[0]] != nil })
}

// markPrivate makes the attributes at some paths private, and records any refusal in tried. It fails only if the
// cluster cannot be asked. A key that is listed already is marked again, because only that waits until it holds
// everywhere.
func markPrivate(gateway httpapi.Client, paths [][]string, tried refusals, listed []string) (failure error) {
	var keys []string
	for _, path := range paths {
		keys = append(keys, path[0])
	}

	for i, err := range bulk.MakePrivate(gateway, keys) {
		switch key := keys[i]; {
		case err == nil, slices.Contains(listed, key) && httpapi.IsDenied(err):
		case errors.Is(err, httpapi.ErrPermanent):
			tried[key] = fmt.Errorf("%w; have an administrator run %s", err, addCommand(key))
		default:
			tried[key], failure = err, fmt.Errorf("%w: %s: %w", errNotPrivate, key, err)
		}
	}

	return failure
}

// isStored reports whether a stored user has an attribute.
func isStored(ctx context.Context, flags httpapi.Flags, key string) (bool, error) {
	gateway, err := httpapi.NewBulk(flags, command.RequestTimeout+api.ScanTimeout) // a scan sends nothing until it ends
	if err != nil {
		return false, err
	}

	query := url.Values{"filter": {shard.AttributePrefix + `"` + key + `":*`}, "limit": {"1"}, "fields": {"id"}}
	page, err := httpapi.ListUsers(httpapi.WithContext(ctx, gateway), query)

	return len(page.Users) > 0, err
}

func addCommand(key string) string { return "`tandem private add " + shell.Word(key) + "`" }

// describePath names the attribute that has a secret, and where, if that is not evident.
func describePath(path []string) string {
	if len(path) == 1 {
		return path[0]
	}

	return fmt.Sprintf("%s (for its %.60q)", path[0], strings.Join(path[1:], "."))
}

// noteMarked says which attributes have become private, or would.
func noteMarked(names []string, isDryRun bool, note func(string)) {
	const effect = "; reading them, also in a backup, takes the permission private; "
	list := strings.Join(names, ", ")

	switch {
	case names == nil:
	case isDryRun:
		note("the import will make these attributes private for all users: " + list + effect + "it stops instead if " +
			"it lacks the admin role, or if stored users have one as public; --public KEY keeps one public")
	default:
		note("made these attributes private for all users: " + list + effect + "if one is no secret, run " +
			"`tandem private remove KEY`, and import with --public KEY from then on")
	}
}

// checkExposures fails if one of some lines would show readers a secret that they cannot read already. It names
// each such attribute once.
func checkExposures(lines []*fileLine, stored map[string]api.User, tried refusals) error {
	var exposures []error
	isNamed := map[string]bool{}

	for _, line := range lines {
		for _, secret := range line.Secrets {
			key := secret.Path[0]
			given := members.At(line.Text, "attributes", key)
			isNew := !members.IsEmpty(given) && !slices.Equal(given, members.At(stored[line.ID].Attributes, key))

			switch refusal, isTried := tried[key]; {
			case !isNew, isNamed[key], isTried && refusal == nil:
				continue
			case !isTried:
				item := userfile.ListItem(key)
				exposures = append(exposures, fmt.Errorf("line %d may have %w in %.80q; if so, make that attribute "+
					"private for all users with --private %s, or leave it out with --omit %[4]s; if not, add "+
					"--public %[4]s", line.Line, errExposed, strings.Join(secret.Path, "."), shell.Word(item)))
			default:
				title := userfile.ListItem(cmp.Or(secret.Title, key))
				exposures = append(exposures, fmt.Errorf("line %d has %w in the attribute %.80q, which was not made "+
					"private: %w, or leave it out with --omit %s, or let every reader see it with --public %[5]s",
					line.Line, errExposed, key, refusal, shell.Word(title)))
			}
			isNamed[key] = true
		}
	}

	return errors.Join(exposures...)
}
