package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"tandem/cli/internal/bulk"
	"tandem/cli/internal/command"
	"tandem/cli/internal/filtercheck"
	"tandem/cli/progress"
	"tandem/client/httpapi"
	"tandem/internal/shell"
	"tandem/shard/search"
	"tandem/wire/api"
)

// These checks compare an update or a delete with the stored users before anything is written. A doubt can be overruled
// with --trust-filter, but errRefused cannot.

var errRefused = errors.New("nothing was written")

const anyType = `("null" OR "boolean" OR "number" OR "string" OR "array" OR "object")`

// checkOne checks the paths and the removals of a write by id.
func checkOne(std command.Streams, user *userCommands, flags selectionFlags, write bulkWrite) error {
	write.If = conditionOf(flags)
	job, err := newJob(write)
	if err != nil || len(job.unseen) == 0 {
		return err
	}
	job.columns = sampleColumns(job.conditions, write.User, false)
	gateway, err := newBulkClient(user)
	if err == nil {
		err = readSettings(gateway, job)
	}
	if err != nil {
		return requestFailure(err)
	}

	reader, query := matchQuery(gateway, job, "id="+search.Quote(string(flags.ID)))
	found, _, err := httpapi.ReadUsers(reader, query)
	switch {
	case err != nil:
		return requestFailure(err)
	case len(found) == 0: // the write reports that
		return nil
	}

	stored := &found[0]
	notePaths(job, stored)
	if updated, isValid := applyChange(*stored, job); isValid {
		err = checkRemovals(job, &updated)
	}
	if err != nil || flags.TrustFilter {
		return err
	}

	isIdle := write.Op == bulkUpdate && !search.Matches(job.matcher, filtercheck.RecordOf(stored))
	doubt, err := doubtPaths(gateway, job, isIdle, std.Log)
	switch {
	case err != nil:
		return requestFailure(fmt.Errorf("cannot check the paths, which --trust-filter skips: %w", err))
	case doubt != nil:
		return stopAtDoubt(doubt, "", false, std.Log)
	}

	return nil
}

// removedColumns returns the arrays from which an update removes elements.
func removedColumns(change httpapi.Fields) []api.Column {
	paths := slices.Sorted(maps.Keys(change.Remove))

	return api.ColumnsOf(strings.Join(paths, ","))
}

// notePaths spares doubtPaths a scan for each path that a user has.
func notePaths(job *bulkJob, user *api.User) {
	job.unseen = slices.DeleteFunc(job.unseen, func(path jobPath) bool {
		return filtercheck.ValuesAt(string(user.Attributes), path.Keys, true) != nil
	})
}

// doubtPaths returns a doubt if a job has a path that no user has. isIdle says that it has nothing to write.
func doubtPaths(gateway httpapi.Client, job *bulkJob, isIdle bool, log io.Writer) (_ *filtercheck.Doubt, err error) {
	findsAnybody := newFinder(gateway, log, &err)
	for _, path := range job.unseen {
		// Nobody has a marker before its first use. But a filter that seeks it and finds nobody is no such use.
		if path.isSet && (path.isNegated || !isIdle) {
			continue
		}
		// An index can serve the first filter. Only the second finds null and empty values.
		if findsAnybody(path.Name+":*") || findsAnybody("type("+path.Name+")="+anyType) || err != nil {
			continue
		}

		reason := fmt.Sprintf("no user has the attribute %q; check its spelling and case", strings.Join(path.Keys, "."))
		dropsPath := !path.isSet && slices.Contains(changedKeys(job.write.User), path.Keys[0])
		if mayBeRepeat := isIdle && (dropsPath || job.write.Op == bulkDelete); !mayBeRepeat {
			return &filtercheck.Doubt{Reason: reason}, nil
		}
		fmt.Fprintln(log, "note:", reason)
	}

	return nil, err
}

// doubtTypes returns a doubt if a job leaves a user out only because its filter has 42 for "42", or the reverse.
func doubtTypes(gateway httpapi.Client, job *bulkJob, log io.Writer) (*filtercheck.Doubt, error) {
	for _, c := range job.conditions {
		twins, terms := filtercheck.Twins(c, job.terms)
		if twins == nil {
			continue
		}

		others := strings.Join(twins, " OR ")
		withTwins := search.NewMatcher(&search.Query{Terms: terms})
		reader, query := matchQuery(gateway, job, c.Name+"=("+others+")")
		for page, err := range bulk.Pages[api.User](context.Background(), reader, query, "", bulk.MaxPageUsers, log) {
			if err != nil {
				return nil, err
			}
			for _, user := range page.Users {
				record := filtercheck.RecordOf(&user)
				if search.Matches(job.matcher, record) || !search.Matches(withTwins, record) {
					continue
				}

				updated, _ := applyChange(user, job)
				isDone := job.write.Op == bulkUpdate && api.SameUser(&user, &updated)
				if !isDone || checkRemovals(job, &updated) != nil {
					reason := fmt.Sprintf("the filter misses user %s, whose %s has another type; add OR %s to its values",
						user.ID, c.Name, others)
					return &filtercheck.Doubt{Reason: reason}, nil
				}
			}
		}
	}

	return nil, nil
}

// checkRemovals refuses an update that leaves "42" in an array because it removes 42, or a like near miss.
func checkRemovals(job *bulkJob, updated *api.User) error {
	change := job.write.User
	for _, array := range job.removed {
		elements := filtercheck.ValuesAt(string(updated.Attributes), array.Keys, true)
		if left := filtercheck.LeftTwin(elements, change.Remove[array.Name], change.Add[array.Name]); left != "" {
			flag := progress.Printable(array.Name + "=" + left)
			return fmt.Errorf("%w: user %s would keep %s, which is not exactly the value to remove; add --remove %s",
				errRefused, updated.ID, progress.Printable(left), shell.Quote(flag))
		}
	}

	return nil
}

// checkIncrement refuses an increment by filter that leaves a user a match. Otherwise the filter, which each write has
// as its condition, keeps any repeat of the command or of a request from counting twice.
func checkIncrement(job *bulkJob, updated *api.User) error {
	if !hasIncrement(job.write.User) {
		return nil
	}

	// The time of the write depends on the leader's clock, so it must not decide.
	record := filtercheck.RecordOf(updated)
	stillMatches := search.Matches(job.matcher, record)
	record.Updated = time.Now().UnixMilli()
	if !stillMatches && !search.Matches(job.matcher, record) {
		return nil
	}

	mark := "attributes.increments=" + time.Now().UTC().Format("run-20060102-150405")
	filter := progress.Printable("(" + job.write.If + ") AND NOT " + mark)

	return fmt.Errorf("%w: user %s would still match after --increment, so a repeat would count twice; mark each user "+
		"in the same write, with --filter %s --add %s", errRefused, updated.ID, shell.Quote(filter), shell.Word(mark))
}
