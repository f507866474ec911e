package router

import (
	"bytes"
	"cmp"
	"net/url"
	"slices"

	"tandem/gateway/api"
	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire"
)

// UniqueFilter returns a constraint on whose field a list, a search or a count filters, and the filter's value. It
// prefers one that is verified, which allows a Lookup. An empty value has no reservation, so it does not count.
//
// The value is exact: unlike in a search, a plus must not find the user who has a space.
func UniqueFilter(constraints *shard.Constraints, query url.Values) (found shard.Constraint, value string) {
	for _, c := range constraints.List {
		if text := query.Get(c.Field); text != "" && c.State != shard.Dropping && found.State != shard.Verified {
			found, value = c, text
		}
	}

	return found, value
}

// NotVerifiedText explains why a request that only a Lookup could serve fails while its constraint is being checked.
func NotVerifiedText(field string) string {
	return "the unique constraint on " + field + " finds users only once it is verified; `tandem index list` shows " +
		"whether it is still checking, or has found conflicts"
}

// MatchesRest reports whether the user that a Lookup of a field has found also matches the rest of a query. searching
// has the names of the query's search parameters.
func MatchesRest(q *api.ListQuery, searching []string, field string, user *wire.Record) bool {
	// A matcher is costly, and needless if the search has only the value that was looked up.
	if slices.ContainsFunc(searching, func(name string) bool { return name != field }) {
		return search.Matches(search.NewMatcher(q.Search, q.Filter), (*shard.Record)(user))
	}

	return shard.Matches(&q.Filter, user.Email, user.Group)
}

// IsAfter reports whether a list that starts after the id cursor, or at the beginning if that is empty, includes an id.
func IsAfter(layout shard.Layout, id, cursor string) bool {
	if cursor == "" {
		return true
	}

	s, bucket := shard.ShardOf(layout, id)
	cursorShard, cursorBucket := shard.ShardOf(layout, cursor)

	return cmp.Or(cmp.Compare(s, cursorShard),
		bytes.Compare(shard.AppendKey(nil, bucket, id), shard.AppendKey(nil, cursorBucket, cursor))) > 0
}
