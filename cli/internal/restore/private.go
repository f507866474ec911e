package restore

import (
	"context"
	"fmt"
	"iter"
	"net/url"
	"slices"
	"time"

	"tandem/cli/backup"
	"tandem/cli/backup/manifest"
	"tandem/cli/internal/bulk"
	"tandem/cli/userfile/systems"
	"tandem/client/httpapi"
)

// markPrivate marks the backup's private attributes in the cluster. It returns a job that reads and writes whole
// users, and knows what to mask.
func markPrivate(ctx context.Context, j job) (_ job, err error) {
	gateway := httpapi.WithContext(ctx, j.gateway)
	j.private, err = httpapi.PrivateKeys(gateway)
	if err != nil {
		return j, unusableGateway(err)
	}

	var keys []string
	for _, key := range manifest.PrivateAt(j.plan.Manifest, j.plan.At) {
		isLeftAlone := j.plan.Fields != nil && j.plan.Fields.Paths != nil && !isNamed(j.plan, key)
		if slices.Contains(j.private, key) || isLeftAlone {
			continue
		}

		// In the backup's own cluster, somebody has made the key public again. Any other has simply never marked it.
		seen, staysPublic := manifest.WasPublic(j.plan.Manifest, key, j.plan.At)
		if staysPublic {
			staysPublic, err = isOwnCluster(ctx, j)
		}
		if err != nil {
			return j, unusableGateway(err)
		}
		if staysPublic && hadValuesBy(ctx, j.plan, key, seen) {
			fmt.Fprintf(j.Log, "note: the attribute %q stays public, as its restored values were; if they are secret, hide "+
				"it with `tandem private add`\n", key)
			continue
		}
		keys = append(keys, key)
	}

	failures := make([]error, len(keys))
	if !j.flags.DryRun {
		failures = bulk.MakePrivate(gateway, keys)
	}
	for i, key := range keys {
		if failures[i] == nil {
			j.private = append(j.private, key)
			reportPrivate(j, key)
		} else if err == nil {
			err = fmt.Errorf("no user was written, because the attribute %s must first be made private: %w", key, failures[i])
		}
	}
	if err != nil {
		return j, unusableGateway(err)
	}
	if len(j.private) == 0 {
		return j, nil
	}

	// Find out now whether the token has the permission.
	j.gateway = httpapi.WithPrivate(j.gateway)
	if _, _, err = httpapi.ReadUsers(j.gateway, url.Values{"id": {probeID(j.plan)}}); err != nil {
		return j, unusableGateway(err)
	}

	return j, nil
}

// keptKeys returns the attributes that do not get their old values. It needs the result of markPrivate.
func keptKeys(j job) []string {
	if j.flags.Private {
		return nil
	}

	// A block decides a login even where it is public, as an import leaves it.
	return append(slices.Clone(j.private), systems.BlockKey)
}

// newerLabel describes the users that are created with other kept attributes than they had at the restored time.
const newerLabel = "users that get the backup's newer private attributes or blocks"

// isNamed reports whether --fields has a path that begins with an attribute.
func isNamed(plan backup.Plan, key string) (found bool) {
	if plan.Fields != nil {
		_, found = plan.Fields.Paths[key]
	}

	return found
}

// isRecreated reports whether the cluster's user was created after the restored time, and so is not the backup's.
func isRecreated(plan backup.Plan, pair backup.Pair) bool {
	return pair.Seen.Created != pair.Created && pair.Seen.Created > backup.TimeOf(plan).UnixMilli()
}

// hasOtherKept reports whether a user has kept attributes, and is not as in the backup. If it was created again, that
// may be another person, whose password must not open the restored account.
func hasOtherKept(pair backup.Pair) bool {
	return pair.Whole != pair.Seen && pair.Whole.Fields != pair.User.Fingerprint().Fields
}

// hadValuesBy reports whether each value of an attribute that a plan restores was certainly there by a time.
func hadValuesBy(ctx context.Context, plan backup.Plan, key string, by time.Time) bool {
	if !plan.At.After(by) {
		return true
	}
	if by.Before(plan.Range.From) {
		return false
	}

	// Either state has the same parts, in the same order.
	earlier := plan
	earlier.At = by
	for shard := range plan.Sources {
		nextEarlier, stop := iter.Pull2(backup.Fold(ctx, earlier, shard))
		isSame := true
		for part, err := range backup.Fold(ctx, plan, shard) {
			old, oldErr, _ := nextEarlier()
			isSame = isSame && err == nil && oldErr == nil && backup.HasValuesOf(old, part, key)
		}
		stop()
		if !isSame {
			return false
		}
	}

	return true
}

// reportPrivate says that a restore has marked an attribute, or would.
func reportPrivate(j job, key string) {
	format := "the attribute %q is private\n"
	if j.flags.DryRun {
		format = "dry run: the attribute %q would be made private\n"
	}
	fmt.Fprintf(j.text, format, key)
	j.summary.Private = append(j.summary.Private, key)
}
