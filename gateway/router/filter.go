package router

import (
	"errors"
	"fmt"

	"tandem/shard"
	"tandem/wire"
)

// The classes of errors that end a filtered count or list at once, because every replica would respond alike.
var (
	// ErrNoIndex means that the cluster lacks the index that a filter needs.
	ErrNoIndex = errors.New("no index")

	// ErrTooMany means that more than shard.MaxEmailMatches users of one shard have the filter's email.
	ErrTooMany = errors.New("too many matches")
)

// errBackfilling is the class of errors from a replica that is still building a filter's index.
var errBackfilling = errors.New("backfilling")

// rejectionClasses has the classes of the errors with which a node can reject a count or a list. A backfill is
// persistent, since it takes far longer than a request may.
var rejectionClasses = map[wire.Code][]error{
	wire.Stuck:       {errPersistent},
	wire.NoIndex:     {ErrNoIndex},
	wire.Backfilling: {errBackfilling, errPersistent},
	wire.TooMany:     {ErrTooMany},
}

// maxLookupUsers is the most matches that a lookup may have to be as cheap as reading a few users by id.
const maxLookupUsers = 8

// IsLookup reports whether a filter has an email, and so usually selects at most one user.
func IsLookup(f shard.Filter) bool { return f.Fields&shard.HasEmail != 0 }

// IsSmallLookup reports whether the counts are those of a lookup with few matches.
func IsSmallLookup(c ShardCounts) bool { return IsLookup(c.filter) && c.Total <= maxLookupUsers }

// IsFinal reports whether no other replica would serve a count or a list that failed with err.
func IsFinal(err error) bool { return errors.Is(err, ErrNoIndex) || errors.Is(err, ErrTooMany) }

// newQuery returns a message of the kind plain, or of the kind filtered if there is a filter.
func newQuery(plain, filtered wire.Kind, f shard.Filter) *wire.Message {
	if f.Fields == 0 {
		return &wire.Message{Kind: plain}
	}
	return &wire.Message{Kind: filtered, Fields: f.Fields, Record: wire.Record{Email: f.Email, Group: f.Group}}
}

// withoutIndexesError reports that a node's protocol version has no indexes. No index can exist while such a node is a
// member.
func withoutIndexesError(node string) error {
	return classified{fmt.Errorf("%s runs a release without indexes, so the nodes must be upgraded first", node),
		[]error{ErrNoIndex}}
}
