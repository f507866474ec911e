package client

import (
	"context"
	"iter"
	"time"

	"tandem/client/httpapi"
	"tandem/wire/api"
)

// Feed selects the changes that [Client.Changes] delivers. The zero value is a copy of all users.
type Feed struct {
	// Since is the token of a checkpoint, "now", or "oldest" for the oldest write that is kept. If it is empty, the
	// feed begins with a copy of all users.
	Since string

	Follow    bool   // wait for further changes, instead of ending at the first checkpoint that has caught up
	Partition string // such as "1/3", to share the shards among several consumers; empty for all
	CopyOnGap bool   // after a gap, reset and copy the affected shards instead of failing with ErrGap
}

// ChangeKind says what a [Change] is. A later release may add kinds; ignore those.
type ChangeKind string

// The kinds of change.
const (
	Copied     ChangeKind = api.OpCopy       // User is from the copy of its shard, which precedes the shard's writes
	Created    ChangeKind = api.OpCreate     // User is new
	Updated    ChangeKind = api.OpUpdate     // User is the whole user after the write
	Deleted    ChangeKind = api.OpDelete     // User has only its id
	Reset      ChangeKind = api.OpReset      // discard the users that came with this Shard; a new copy follows
	Checkpoint ChangeKind = api.OpCheckpoint // Token resumes the feed after this point
)

// Change is an element of the change feed. The changes of one user arrive in order.
type Change struct {
	Kind  ChangeKind
	User  User
	Shard int
	Time  time.Time // of a write or a checkpoint

	// Erased marks a Deleted that comes from [Client.Erase]: remove all that you have kept of the user, who may have been
	// deleted earlier, or never have existed.
	Erased bool

	// For a checkpoint.

	Token    string // store it together with the effects of the changes before it, and pass it as Feed.Since
	CaughtUp bool   // every write that finished before Time has been delivered
}

// Changes iterates over the change feed. It resumes by itself after a failure, at any of the gateways, and delivers no
// change twice. With feed.Follow it keeps trying until ctx ends. An error is the last element.
//
// The direct transport has no feed, and fails with [ErrNeedsGateway].
func (c Client) Changes(ctx context.Context, feed Feed) iter.Seq2[Change, error] {
	q := httpapi.FeedQuery{Since: feed.Since, Follow: feed.Follow, Partition: feed.Partition}
	if feed.CopyOnGap {
		q.OnGap = "copy"
	}
	if !feed.Follow {
		q.Patience = httpapi.RetryWindow
	}

	return func(yield func(Change, error) bool) {
		for batch, err := range c.transport.feed(ctx, q) {
			if err != nil {
				yield(Change{}, publicError(ctx, c.life, err))
				return
			}

			for _, line := range append(batch.Lines, batch.Checkpoint) {
				if !yield(changeOf(line.FeedLine), nil) {
					return
				}
			}
		}
	}
}

func changeOf(line api.FeedLine) Change {
	return Change{Kind: ChangeKind(line.Op), User: userFromJSON(line.User, line.Meta), Shard: line.Shard,
		Time: line.Time, Erased: line.Erased, Token: line.Token, CaughtUp: line.CaughtUp}
}
