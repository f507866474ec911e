package router

import (
	"errors"
	"fmt"

	"tandem/shard"
	"tandem/wire"
)

// The classes of errors that end a filtered count or list immediately, because every replica would return the same
// error.
var (
	// ErrNoIndex means that the cluster lacks the index that a filter needs.
	ErrNoIndex = errors.New("no index")

	// ErrTooMany means that more than shard.MaxEmailMatches users of one shard have the filter's email.
	ErrTooMany = errors.New("too many matches")
)

// errBackfilling is the class of errors from a replica that is still building a filter's index.
var errBackfilling = errors.New("backfilling")

// rejectionClasses maps the error codes with which a node can reject a count or a list to their error classes. Building
// an index (a backfill) counts as a persistent failure, since it takes far longer than a request's deadline.
var rejectionClasses = map[wire.Code][]error{
	wire.Stuck:       {errPersistent},
	wire.NoIndex:     {ErrNoIndex},
	wire.Backfilling: {errBackfilling, errPersistent},
	wire.TooMany:     {ErrTooMany},
}

// maxLookupUsers is the number of matches up to which a lookup by email is about as cheap as a few reads by id.
const maxLookupUsers = 8

// IsLookup reports whether a filter is a lookup by email, which usually selects at most one user.
func IsLookup(f shard.Filter) bool { return f.Fields&shard.HasEmail != 0 }

// IsSmallLookup reports whether the counts are those of a lookup with few matches.
func IsSmallLookup(c ShardCounts) bool { return IsLookup(c.filter) && c.Total <= maxLookupUsers }

// IsFinal reports whether err, from a count or a list, is an error that every replica would return, so that a retry is
// pointless.
func IsFinal(err error) bool { return errors.Is(err, ErrNoIndex) || errors.Is(err, ErrTooMany) }

// newQuery returns the message for a count or a list. The message has the kind plain if the filter f is empty, and the
// kind filtered otherwise.
func newQuery(plain, filtered wire.Kind, f shard.Filter) *wire.Message {
	if f.Fields == 0 {
		return &wire.Message{Kind: plain}
	}
	return &wire.Message{Kind: filtered, Fields: f.Fields, Record: wire.Record{Email: f.Email, Group: f.Group}}
}

// withoutIndexesError reports that a node's protocol version has no indexes. The error matches ErrNoIndex, because no
// index can be created while such a node is in the cluster.
func withoutIndexesError(node string) error {
	return classified{fmt.Errorf("%s runs a release without indexes, so the nodes must be upgraded first", node),
		[]error{ErrNoIndex}}
}
