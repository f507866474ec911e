package client

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"tandem/gateway/api"
)

// OpDisconnected is the Op of the item with which ResumeFeed reports a failed connection, or a failed attempt at one.
// Problem.Detail has the cause. It is not a line of the feed, and has no Raw.
//
// The feed resumes from the last checkpoint, so what followed that checkpoint is delivered again: the same events, and
// the copied users as they are by then. To apply each write exactly once, discard what followed the checkpoint. A
// consumer that only overwrites and deletes whole users may keep it instead, and still converges.
const OpDisconnected = "disconnected"

// The pause after every gateway has failed doubles from the first of these to the second.
const (
	minResumePause = 50 * time.Millisecond
	maxResumePause = time.Second
)

// ResumeFeed is ReadFeed across connections. After a failure it yields an OpDisconnected item, and resumes from the
// last checkpoint at the next of the gateways. It ends with an error if that is permanent (ErrPermanent, ErrGap), if
// ctx ends, or if connections have failed for longer than patience without progress. A patience of 0 is unlimited.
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

				// A feed that must catch up gets no closer to its end while a shard is unavailable.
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
