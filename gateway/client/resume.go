package client

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"tandem/gateway/api"
)

// OpDisconnected is the Op of the FeedItem with which ResumeFeed reports a broken connection, or a failure to connect.
// Problem.Detail has the cause. The item is not a line of the feed, and has no Raw.
//
// The feed resumes from the last checkpoint, so the lines after that checkpoint are delivered again. Events are
// repeated exactly, but copied users have their values as of the new connection. To apply each write exactly once, a
// consumer must discard the lines since the last checkpoint. A consumer that only overwrites and deletes whole users
// may keep them instead, and still reaches the right state.
const OpDisconnected = "disconnected"

// ResumeFeed pauses each time that it has tried all gateways. The pause doubles from minResumePause to maxResumePause.
const (
	minResumePause = 50 * time.Millisecond
	maxResumePause = time.Second
)

// ResumeFeed is like ReadFeed, but reconnects. After a failure it yields an OpDisconnected item, and resumes from the
// last checkpoint at the next of the gateways. It ends with an error if the failure is permanent (ErrPermanent,
// ErrGap), if ctx ends, or if connections have failed for longer than patience without progress. A patience of 0 is
// unlimited.
func ResumeFeed(ctx context.Context, gateways []Client, q FeedQuery,
	patience time.Duration) iter.Seq2[FeedItem, error] {
	return func(yield func(FeedItem, error) bool) {
		q := q
		pause := minResumePause
		var failingSince time.Time

		for turn := 0; ; turn++ {
			err := readFeed(ctx, gateways[turn%len(gateways)], q, func(item FeedItem) bool {
				if item.Op != api.OpCheckpoint {
					return yield(item, nil)
				}

				// After progress, reset the pause and the time that counts toward patience. Without Follow, a new token
				// does not count as progress while a shard is unavailable, because the feed cannot finish without that
				// shard.
				if item.CaughtUp || item.Token != q.Since && (q.Follow || len(item.Unavailable) == 0) {
					failingSince, pause = time.Time{}, minResumePause
				}
				q.Since = item.Token

				return yield(item, nil)
			})
			if err == nil {
				return
			}
			if failingSince.IsZero() {
				failingSince = time.Now()
			}

			switch {
			case ctx.Err() != nil:
				yield(FeedItem{}, context.Cause(ctx))
				return
			case errors.Is(err, ErrPermanent):
				yield(FeedItem{}, err)
				return
			case patience > 0 && time.Since(failingSince) > patience:
				yield(FeedItem{}, fmt.Errorf("giving up after %v: %w", patience, err))
				return
			}

			problem := api.FeedProblem{Status: StatusOf(err), Detail: err.Error()}
			if !yield(FeedItem{FeedLine: api.FeedLine{Op: OpDisconnected, Problem: problem}}, nil) {
				return
			}

			if (turn+1)%len(gateways) == 0 {
				select {
				case <-time.After(pause):
				case <-ctx.Done():
				}
				pause = min(2*pause, maxResumePause)
			}
		}
	}
}
