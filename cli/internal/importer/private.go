package importer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"tandem/cli/internal/bulk"
	"tandem/cli/internal/command"
	"tandem/cli/userfile/members"
	"tandem/client/httpapi"
	"tandem/internal/shell"
	"tandem/shard"
	"tandem/wire/api"
)

// An import publishes no secret. It makes the attribute private before it sends the first line that has one. If it
// cannot, it stops at that line, unless the line would show readers nothing new, as in an export of the same cluster.

var (
	errNotPrivate = errors.New("cannot make attributes private")
	errExposed    = errors.New("has a secret")
)

// refusals has, by key, why an attribute stays public, or nil if it is private.
type refusals map[string]error

// exposure is a secret of a line in an attribute that stays public.
type exposure struct {
	key   string
	cause error
}

// exposuresOf returns those of a user's secrets whose attributes stay public.
func exposuresOf(user *fileUser, tried refusals) (exposures []exposure) {
	for _, path := range user.Secrets {
		if key := path[0]; tried[key] != nil && !members.IsEmpty(members.At(user.Text, "attributes", key)) {
			exposures = append(exposures, exposure{key, tried[key]})
		}
	}

	return exposures
}

// addUntried adds to tried the attributes of some secrets that it lacks, and returns the first path into each.
func addUntried(tried refusals, secrets [][]string) (paths [][]string) {
	for _, path := range secrets {
		if _, isTried := tried[path[0]]; !isTried {
			tried[path[0]] = shard.CheckPrivate(path[0])
			paths = append(paths, path)
		}
	}

	return paths
}

// markPrivate makes the attributes private that have some secrets, and describes those that were public. It tries each
// only once, and records any refusal in tried. It fails only if the cluster cannot be asked.
func markPrivate(ctx context.Context, gateway httpapi.Client, secrets [][]string, tried refusals,
	flags *Flags) (marked []string, _ error) {
	paths := addUntried(tried, secrets)
	if paths == nil {
		return nil, nil
	}

	var listed []string
	isOnline := usesCluster(*flags)
	if isOnline {
		err := bulk.KeepTrying(ctx, func() (err error) {
			listed, err = httpapi.PrivateKeys(gateway)
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errNotPrivate, err)
		}
	}

	needed := len(listed)
	for key, refusal := range tried {
		if refusal == nil && !slices.Contains(listed, key) {
			needed++
		}
	}

	var keys []string // a key that is listed already is marked again, because only that waits until it holds everywhere
	for _, path := range paths {
		key := path[0]
		switch {
		case tried[key] != nil:
			tried[key] = errors.New(`its name is too long, or has white space or one of . , + / " \; rename it`)
		case slices.Contains(listed, key):
		case needed > shard.MaxPrivate:
			tried[key] = fmt.Errorf("at most %d attributes can be, and this file needs %d; put several into one object",
				shard.MaxPrivate, needed)
		case isOnline: // an application reads what stored users have, so a guess must not hide it
			if isUsed, err := isStored(ctx, flags.Flags, key); err != nil {
				tried[key] = fmt.Errorf("cannot tell whether stored users have it: %w; run %s", err, addCommand(key))
			} else if isUsed {
				tried[key] = fmt.Errorf("stored users have it, and their readers would lose it; if they should, run %s",
					addCommand(key))
			}
		}
		if tried[key] == nil && !flags.DryRun {
			keys = append(keys, key)
		}
	}

	var failure error
	for i, err := range bulk.MakePrivate(gateway, keys) {
		switch key := keys[i]; {
		case err == nil, slices.Contains(listed, key) && httpapi.IsDenied(err):
		case errors.Is(err, httpapi.ErrPermanent):
			tried[key] = fmt.Errorf("%w; have an administrator run %s", err, addCommand(key))
		default:
			tried[key], failure = err, fmt.Errorf("%w: %s: %w", errNotPrivate, key, err)
		}
	}

	for _, path := range paths {
		if tried[path[0]] == nil && !slices.Contains(listed, path[0]) {
			marked = append(marked, describePath(path))
		}
	}

	return marked, failure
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

// checkExposures fails if one of some lines would show readers a secret that they cannot read already.
func checkExposures(gateway httpapi.Client, lines []fileLine, flags Flags) error {
	var open []*fileLine
	var ids []string
	for i := range lines {
		if line := &lines[i]; line.exposures != nil && line.State != bulk.Rejected {
			open = append(open, line)
			if usesCluster(flags) && shard.CheckID(line.ID) == nil {
				ids = append(ids, line.ID)
			}
		}
	}

	stored, err := readStored(gateway, ids)
	if err != nil {
		return err
	}

	for _, line := range open {
		user, exists := stored[line.ID]
		if exists && !line.merges && !overwrites(flags.OnConflict) {
			line.State = bulk.Exists // not sent, because the user could be deleted meanwhile
			line.Status, line.Reason = http.StatusConflict, "user "+line.ID+" already exists"
			continue
		}

		for _, e := range line.exposures {
			given := members.At(line.Text, "attributes", e.key)
			if !slices.Equal(given, members.At(user.Attributes, e.key)) {
				key := strings.ReplaceAll(e.key, ",", `\,`) // these flags take lists
				return fmt.Errorf("line %d %w in the attribute %.80q, which was not made private: %w, or leave "+
					"it out with --omit %s, or let every reader see it with --public %s", line.Line, errExposed, e.key, e.cause,
					shell.Word(key), shell.Word(key))
			}
		}
	}

	return nil
}
