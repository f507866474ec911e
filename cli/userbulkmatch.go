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
	"tandem/shard/search"
	"tandem/wire/api"
)

const sampleUsers = 10

// bulkJob is what an update or a delete needs to find, check and show its users.
type bulkJob struct {
	write      bulkWrite
	conditions []api.Condition   // of its filter
	edits      []shard.Edit      // of its operations
	removed    []api.Column      // the arrays of --remove
	columns    []api.Column      // what to read and show of each user
	unseen     []jobPath         // no user that was read has these
	check      filtercheck.Check // empty if the filter is trusted

	// These are set by readSettings.
	private []string
	uniques []search.UniqueField
	terms   []search.Term // of the whole filter, as a node tests them
	matcher *search.Matcher
}

// jobPath is an attribute that a job tests, or from which it removes elements.
type jobPath struct {
	api.Column
	isNegated bool
	isSet     bool // it is tested, and the update gives it a value
}

// newJob prepares a write. An invalid filter has no conditions, and is left for the gateway to explain.
func newJob(write bulkWrite) (*bulkJob, error) {
	edits, err := editsOf(write.User)
	if err != nil {
		return nil, err
	}

	job := &bulkJob{write: write, edits: edits, conditions: api.ConditionsOf(write.If),
		removed: removedColumns(write.User)}
	blank, _ := applyChange(api.User{}, job)
	job.check = filtercheck.New(job.conditions, string(blank.Attributes))
	for _, array := range job.removed {
		job.unseen = append(job.unseen, jobPath{Column: array})
	}
	for _, c := range job.conditions {
		if c.Keys != nil {
			isSet := filtercheck.ValuesAt(string(blank.Attributes), c.Keys, true) != nil
			job.unseen = append(job.unseen, jobPath{c.Column, c.Negated, isSet})
		}
	}

	return job, nil
}

// readSettings asks which attributes are private, and in which fields a unique constraint ignores case.
func readSettings(gateway httpapi.Client, job *bulkJob) error {
	fields, err := httpapi.ReadUniqueFields(gateway)
	if err != nil {
		return err
	}
	var constraints []shard.Constraint
	for _, field := range fields {
		constraints = append(constraints, shard.Constraint{Field: field})
	}
	job.uniques = search.AppendUniqueFields(nil, constraints)

	terms, _ := api.ParseCondition(&api.LastCondition{}, job.write.If, true)
	job.terms = search.IgnoreCase(terms, job.uniques)
	job.matcher = search.NewMatcher(&search.Query{Terms: job.terms})
	job.private, err = httpapi.PrivateKeys(gateway)

	return err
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
		err = readSettings(gateway, job)
	}
	if err != nil {
		return s, err
	}

	gateway, query := matchQuery(gateway, job, job.write.If)
	lines := bufio.NewWriter(file)
	display := progress.Start(log)
	defer progress.Stop(display)

	notes := progress.Notes(display)
	findsAnybody := newFinder(gateway, notes, &err)

	update := progress.Update{Phase: "matching", Unit: "users"}
	progress.Set(display, update)
	reader := showingWarnings(gateway, notes)
	for page, failure := range bulk.Pages[api.User](context.Background(), reader, query, "", bulk.MaxPageUsers, notes) {
		if failure != nil {
			return s, failure
		}

		for _, user := range page.Users {
			if user.ID == "" {
				return s, errors.New("the server is not a gateway (--gateway): expected users")
			}

			s.Matched++
			notePaths(job, &user)
			updated, isValid := applyChange(user, job)
			if isValid {
				if refusal := cmp.Or(checkRemovals(job, &updated), checkIncrement(job, &updated)); refusal != nil {
					return s, refusal
				}
			}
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

// matchQuery returns the client and the query that read what a job needs of a filter's matches.
func matchQuery(gateway httpapi.Client, job *bulkJob, filter string) (httpapi.Client, url.Values) {
	// A gateway before v0.11.0 is strict only on request.
	query := url.Values{"filter": {filter}, "strict": {"true"}, "fields": {"id,name,email,group,meta"}}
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
// of the wrong type for the update, and so would be rejected.
func applyChange(user api.User, job *bulkJob) (_ api.User, isValid bool) {
	change := job.write.User
	merged := attributes.Merge(string(user.Attributes), string(change.Attributes))
	edited, fault := edit.Apply(merged, job.edits, job.uniques...)
	if cmp.Or(edit.CheckPatch(string(user.Attributes), string(change.Attributes)), fault) != nil {
		return user, false
	}

	user.Name = *cmp.Or(change.Name, &user.Name)
	user.Email = *cmp.Or(change.Email, &user.Email)
	user.Group = *cmp.Or(change.Group, &user.Group)
	user.Attributes = []byte(edited)

	return user, true
}
