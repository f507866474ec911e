package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"

	"tandem/cli/internal/filtercheck"
	"tandem/cli/progress"
	"tandem/client/httpapi"
	"tandem/gateway/api"
	"tandem/shard/attributes"
)

const sampleUsers = 10

// bulkJob is what an update or delete by filter needs to find, check and show its matches.
type bulkJob struct {
	filter        string
	write         bulkWrite
	erasesPrivate bool              // if the write removes all attributes
	columns       []api.Column      // of the sample
	check         filtercheck.Check // empty if the filter is trusted
	private       []string          // set by saveMatches
}

// startCheck asks which keys of a filter nobody has. Under NOT, such a key selects everybody, which is meant only if
// the change introduces it. Elsewhere it selects nobody, as in the repeat of a finished job, so a note suffices.
func startCheck(gateway httpapi.Client, conditions []api.Condition, change httpapi.Fields, log io.Writer) (
	filtercheck.Check, error) {
	var excluded, required []string
	introduced := attributes.Merge("", string(change.Attributes))
	for _, c := range conditions {
		if c.Keys == nil || filtercheck.ValuesAt(introduced, c.Keys, false) != nil {
			continue
		}
		if c.Negated {
			excluded = append(excluded, c.Name)
		} else if !slices.Contains(required, c.Keys[0]) {
			required = append(required, c.Keys[0])
			noteUnused(gateway, c.Keys[0], log)
		}
	}

	var unused []string
	slices.Sort(excluded)
	for _, field := range slices.Compact(excluded) {
		query := url.Values{"filter": {field + ":* OR " + field + "!=0"}, "fields": {"id"}} // != finds empty values
		page, _, err := fetchPage(context.Background(), gateway, query, "", 1, log)
		if err != nil {
			return nil, err
		}
		if len(page.Users) == 0 {
			unused = append(unused, field)
		}
	}

	return filtercheck.New(conditions, unused), nil
}

// saveMatches writes a line with the id and the ETag of each user that matches a filter, and that a write would change.
func saveMatches(gateway httpapi.Client, job *bulkJob, file, log io.Writer) (s bulkSummary, err error) {
	s.Sample = []api.User{}
	s.Total, err = httpapi.CountUsers(gateway, nil)
	if err == nil {
		job.private, err = httpapi.PrivateKeys(gateway)
	}
	if err != nil {
		return s, err
	}

	query := url.Values{"filter": {job.filter}, "strict": {"true"}, "fields": {"id,name,email,group,meta"}}
	for _, column := range job.columns {
		if strings.HasPrefix(column.Name, "attributes") {
			query.Set("fields", "id,name,email,group,meta,attributes")
		}
		if isPrivateColumn(column, job.private) { // unless it is read, it would seem to be missing
			gateway = httpapi.WithPrivate(gateway)
		}
	}

	display := progress.Start(log)
	defer progress.Stop(display)

	var page httpapi.Page
	for limit, more := maxPageUsers, true; more; more = page.Next != "" {
		progress.Set(display, progress.Update{Phase: "matching", Unit: "users", Done: s.Matched})
		page, limit, err = fetchPage(context.Background(), gateway, query, page.Next, limit, progress.Notes(display))
		if err == nil {
			s, err = savePage(s, page, job, file)
		}
		if err != nil {
			return s, err
		}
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

// savePage does the work of saveMatches for one page.
func savePage(s bulkSummary, page httpapi.Page, job *bulkJob, file io.Writer) (bulkSummary, error) {
	var lines []byte

	for _, text := range page.Users {
		var user api.User
		if json.Unmarshal(text, &user) != nil || user.Meta.ETag == "" {
			return s, errors.New("the server is not a gateway (--gateway): expected users with ETags")
		}

		updated := applyChange(user, job.write.User)
		keepsOnlyPrivate := string(job.write.User.Attributes) == attributes.RemoveAll && !job.erasesPrivate
		if keepsOnlyPrivate {
			updated.Attributes = []byte(attributes.Keep("", string(user.Attributes), job.private))
		}

		s.Matched++
		filtercheck.NoteKeys(job.check, &user)
		if job.write.Op == "update" && api.SameUser(&user, &updated) {
			s.Unchanged++
			continue
		}

		s.Remaining++
		filtercheck.Inspect(job.check, &user)
		lines = fmt.Appendln(lines, user.ID, user.Meta.ETag)
		if len(s.Sample) < sampleUsers {
			user.Attributes = shownAttributes(user.Attributes, job.columns, job.private)
			s.Sample = append(s.Sample, user)
		}
	}

	if _, err := file.Write(lines); err != nil {
		return s, fmt.Errorf("%w: %w", errMatchFile, err)
	}

	return s, nil
}

// applyChange returns a user as an update would leave it, apart from its meta.
func applyChange(user api.User, change httpapi.Fields) api.User {
	user.Name = *cmp.Or(change.Name, &user.Name)
	user.Email = *cmp.Or(change.Email, &user.Email)
	user.Group = *cmp.Or(change.Group, &user.Group)
	user.Attributes = []byte(attributes.Merge(string(user.Attributes), string(change.Attributes)))

	return user
}

// lacksStrict reports whether a gateway has rejected a query because its release has no parameter strict.
func lacksStrict(err error) bool {
	return slices.ContainsFunc(httpapi.ProblemOf(err).Errors, func(bad api.FieldError) bool {
		return bad.Field == "strict" && strings.HasPrefix(bad.Detail, "unknown parameter")
	})
}
