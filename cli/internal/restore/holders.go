package restore

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"slices"
	"strconv"

	"golang.org/x/sync/errgroup"

	"tandem/cli/progress"
	"tandem/cli/uniques"
	"tandem/client/httpapi"
	"tandem/shard"
	"tandem/wire/api"
)

// maxValueLookups is for how many unique values a restore looks up the users. For more, it reads all users.
const maxValueLookups = 10_000

var errMorePages = errors.New("a filter has more than one page")

// findHolders returns the users of the cluster that have some values, whether the plan selects them or not.
func findHolders(ctx context.Context, j job, values []uniques.Value,
	display progress.Display) (uniques.Holders, error) {
	j.plan.IDs = nil
	users := clusterUsers(ctx, j, display)
	if matches, ok := lookUp(ctx, j.gateway, values); ok {
		users = func(yield func(api.User, error) bool) {
			for i := 0; i < len(matches) && yield(matches[i], nil); i++ {
			}
		}
	}

	return uniques.HoldersAmong(users, values)
}

// withOptions returns refused values as the cluster's constraints compare them. A refusal names only the field.
func withOptions(gateway httpapi.Client, values []uniques.Value) (compared []uniques.Value, err error) {
	names, err := httpapi.ReadUniqueFields(gateway)
	for _, v := range values {
		compared = append(compared, uniques.Under(names, v))
	}

	return compared, err
}

// lookUp returns the users that filters find for some values. ok is false if there are too many values, or if a
// filter has no complete result in one request, as can happen while a constraint is not verified.
func lookUp(ctx context.Context, gateway httpapi.Client, values []uniques.Value) (users []api.User, ok bool) {
	if len(values) > maxValueLookups {
		return nil, false
	}

	constraints := map[string]string{} // by field
	for _, v := range values {
		if cmp.Or(constraints[v.Field], v.Constraint) != v.Constraint { // a filter follows only one set of options
			return nil, false
		}
		constraints[v.Field] = v.Constraint
	}

	pages := make([][]api.User, len(values))
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(undoReaders)

	for i, v := range values {
		group.Go(func() (err error) {
			query := url.Values{v.Field: {v.Text}}
			if shard.HasOption(v.Constraint, shard.PerGroup) {
				query.Set("group", strconv.FormatInt(v.Group, 10))
			}

			var next string
			if running.Err() == nil {
				pages[i], next, err = httpapi.ReadUsers(gateway, query)
			}
			if next != "" {
				return errMorePages
			}
			return err
		})
	}
	err := cmp.Or(group.Wait(), ctx.Err())

	return slices.Concat(pages...), err == nil
}
