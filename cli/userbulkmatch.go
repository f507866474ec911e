package cli

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"

	"tandem/cli/internal/bulk"
	"tandem/cli/internal/filtercheck"
	"tandem/cli/progress"
	"tandem/client/httpapi"
	"tandem/shard"
	"tandem/shard/attributes"
	"tandem/shard/edit"
	"tandem/wire/api"
)

const sampleUsers = 10

// bulkJob is what an update or delete by filter needs to find, check and show its matches.
type bulkJob struct {
	write      bulkWrite
	conditions []api.Condition   // of its filter
	edits      []shard.Edit      // of its operations
	columns    []api.Column      // of the sample
	check      filtercheck.Check // empty if the filter is trusted
	private    []string          // set by saveMatches
}

// expectedKeys returns the attributes of a filter that somebody should have, because the change does not introduce
// them. If nobody has an excluded field, NOT selects everybody. If nobody has a required key, it selects nobody, as in
// the repeat of a finished job.
func expectedKeys(conditions []api.Condition, introduced string) (excluded, required []string) {
	for _, c := range conditions {
		if c.Keys == nil || filtercheck.ValuesAt(introduced, c.Keys, false) != nil {
			continue
		}
		if c.Negated {
			excluded = append(excluded, c.Name)
		} else {
			required = append(required, c.Keys[0])
		}
	}
	slices.Sort(excluded)
	slices.Sort(required)

	return slices.Compact(excluded), slices.Compact(required)
}

// newFilterCheck returns the check for accidental matches of a job's filter. It first asks which of the attributes in
// the filter nobody has, because those may be misspelt.
func newFilterCheck(gateway httpapi.Client, job *bulkJob, log io.Writer) (filtercheck.Check, error) {
	blank, _ := applyChange(api.User{}, job)
	introduced := string(blank.Attributes)
	excluded, required := expectedKeys(job.conditions, introduced)
	for _, key := range required {
		noteUnused(gateway, log, key)
	}

	var err error
	findsAnybody := newFinder(gateway, log, &err)
	unused := slices.DeleteFunc(excluded, func(field string) bool {
		return findsAnybody(field + ":* OR " + field + "!=0") // != finds empty values
	})
	if err != nil {
		return nil, err
	}

	return filtercheck.New(job.conditions, unused, introduced), nil
}

// newFinder returns a function that reports whether a filter matches any user. It asks only once about each filter,
// and not at all after it has set failure.
func newFinder(gateway httpapi.Client, log io.Writer, failure *error) func(filter string) bool {
	answers := map[string]bool{}

	return func(filter string) bool {
		if _, isKnown := answers[filter]; !isKnown && *failure == nil {
			// It is not strict, because a value may have a *.
			query := url.Values{"filter": {filter}, "strict": {"false"}, "fields": {"id"}, "limit": {"1"}}
			for page, err := range bulk.Pages[api.User](context.Background(), gateway, query, "", 1, log) {
				answers[filter], *failure = len(page.Users) > 0, err
			}
		}
		return answers[filter]
	}
}

// saveMatches writes a line with the id of each user that matches a filter, and that a write would change.
func saveMatches(gateway httpapi.Client, job *bulkJob, file, log io.Writer) (s bulkSummary, err error) {
	s.Sample = []api.User{}
	s.Total, err = httpapi.CountUsers(gateway, nil)
	if err == nil {
		job.private, err = httpapi.PrivateKeys(gateway)
	}
	if err != nil {
		return s, err
	}

	gateway, query := matchQuery(gateway, job)
	lines := bufio.NewWriter(file)
	display := progress.Start(log)
	defer progress.Stop(display)

	notes := progress.Notes(display)
	findsAnybody := newFinder(gateway, notes, &err)

	update := progress.Update{Phase: "matching", Unit: "users"}
	progress.Set(display, update)
	for page, failure := range bulk.Pages[api.User](context.Background(), gateway, query, "", bulk.MaxPageUsers, notes) {
		if failure != nil {
			return s, failure
		}

		for _, user := range page.Users {
			if user.ID == "" {
				return s, errors.New("the server is not a gateway (--gateway): expected users")
			}

			s.Matched++
			filtercheck.NoteKeys(job.check, &user)
			updated, isValid := applyChange(user, job)
			if job.write.Op == bulkUpdate && isValid && api.SameUser(&user, &updated) {
				s.Unchanged++
				continue
			}

			s.Remaining++
			filtercheck.Inspect(job.check, &user, findsAnybody)
			fmt.Fprintln(lines, user.ID)
			if len(s.Sample) < sampleUsers {
				user.Attributes = shownAttributes(user.Attributes, job.columns, job.private)
				s.Sample = append(s.Sample, user)
			}
		}
		if err != nil {
			return s, err
		}
		if err = lines.Flush(); err != nil {
			return s, fmt.Errorf("%w: %w", errMatchFile, err)
		}
		update.Done = s.Matched
		progress.Set(display, update)
	}

	private, err := httpapi.PrivateKeys(gateway)
	if err == nil && !slices.Equal(private, job.private) {
		err = errors.New("the list of private attributes has just changed; nothing was written, so repeat the command")
	}

	s.Doubt = filtercheck.Result(job.check)
	if s.Doubt != nil {
		s.Doubt.User.Attributes = shownAttributes(s.Doubt.User.Attributes, job.columns, job.private)
	}

	return s, err
}

// matchQuery returns the client and the query that read what a job needs of its matches.
func matchQuery(gateway httpapi.Client, job *bulkJob) (httpapi.Client, url.Values) {
	// A gateway before v0.11.0 is strict only on request.
	query := url.Values{"filter": {job.write.If}, "strict": {"true"}, "fields": {"id,name,email,group,meta"}}
	for _, column := range job.columns {
		if strings.HasPrefix(column.Name, "attributes") {
			query.Set("fields", "id,name,email,group,meta,attributes")
		}
		if isPrivateColumn(column, job.private) { // unless it is read, it would seem to be missing
			gateway = httpapi.WithPrivate(gateway)
		}
	}

	return gateway, query
}

// applyChange returns a user as an update would leave it, apart from its meta. isValid is false if the user has a value
// of the wrong type for an operation, and so would be rejected.
func applyChange(user api.User, job *bulkJob) (_ api.User, isValid bool) {
	change := job.write.User
	edited, fault := edit.Apply(attributes.Merge(string(user.Attributes), string(change.Attributes)), job.edits)
	if fault != nil {
		return user, false
	}

	user.Name = *cmp.Or(change.Name, &user.Name)
	user.Email = *cmp.Or(change.Email, &user.Email)
	user.Group = *cmp.Or(change.Group, &user.Group)
	user.Attributes = []byte(edited)

	return user, true
}
