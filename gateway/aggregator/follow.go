package aggregator

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"tandem/client/httpapi"
	"tandem/gateway/aggregator/fold"
	"tandem/wire/api"
)

// delivery is a batch of events, or the error with which the feed has broken.
type delivery struct {
	batch    fold.Batch
	caughtUp bool
	err      error
	purge    int // the latest one that had begun when the connection was opened

	// The shards that the gateway has read, by whether the batch completes their events. For all other shards it is
	// only a heartbeat.
	current, behind []int
}

// follow delivers the feed from a position until ctx is canceled. It outlasts every failure of the gateway, because
// during an outage the aggregator's memory may be the only place where users can be read.
func follow(ctx context.Context, l loop, gateway httpapi.Client, at fold.Position) error {
	owner, purge := l.store.Owner, 0

	for ctx.Err() == nil {
		query := httpapi.FeedQuery{Since: at.Token, Follow: true, Partition: at.Partition.String(), OnGap: "copy",
			Persist: true}

	reading:
		for batch, err := range httpapi.Follow(ctx, []httpapi.Client{gateway}, query) {
			if batch.Notice != "" {
				l.log.Log(ctx, levelOf(batch), "change feed: "+batch.Notice)
			}

			// Without news from a node, the gateway may not know the private attributes.
			hasNews := len(batch.Lines) > 0 || batch.Checkpoint.CaughtUp || len(batch.Checkpoint.Current) > 0
			if hasNews && at.Token != "" && api.JoinKeys(batch.Private) != at.Private {
				l.log.Info("the private attributes have changed; copying all users again", "keys", batch.Private)
				at.Token = ""
				break
			}

			switch {
			case err != nil && ctx.Err() != nil:
				return nil
			case err != nil:
				// The token is unreadable or from another cluster. Missing events cannot be the cause: with OnGap
				// "copy", the gateway copies their shard again instead of failing.
				l.log.Warn("the gateway cannot resume from this aggregator's position; copying all users again", "error", err)
				l.deliveries <- delivery{err: err}
				if at.Token == "" { // starting over has just failed too
					time.Sleep(retryPause)
				}
				at.Token = ""

			case batch.Broken != nil:
				l.deliveries <- delivery{err: batch.Broken}
			case owner != "" && owner != batch.Incarnation:
				return fmt.Errorf("cannot follow this cluster: its id is %s, but the topic has snapshots of the cluster "+
					"%s; delete the topic, or choose another --kafka-topic", batch.Incarnation, owner)

			default:
				if l.store.IsShared {
					owner = batch.Incarnation
				}
				d := deliveryOf(batch, at)
				d.purge = purge
				l.deliveries <- d
				at = d.batch.Position
			}

			select {
			case purge = <-l.purges:
				break reading
			default:
			}
		}
	}

	return nil
}

// levelOf returns the log level of a batch's notice.
func levelOf(batch httpapi.Batch) slog.Level {
	if batch.Broken != nil || len(batch.Checkpoint.Unavailable) > 0 {
		return slog.LevelWarn
	}

	return slog.LevelInfo
}

// eventKinds maps the feed's ops to kinds of event. Other ops, which a later release may add, are ignored.
var eventKinds = map[string]fold.Kind{api.OpCopy: fold.Copy, api.OpCreate: fold.Write, api.OpUpdate: fold.Write,
	api.OpDelete: fold.Delete, api.OpReset: fold.Reset}

// deliveryOf converts the batch that follows a position.
func deliveryOf(batch httpapi.Batch, from fold.Position) delivery {
	d := delivery{caughtUp: batch.Checkpoint.CaughtUp}
	d.batch.Position = fold.Position{Incarnation: batch.Incarnation, Shards: batch.Shards, Partition: from.Partition,
		Token: batch.Checkpoint.Token, Copying: batch.Checkpoint.Copying, Private: from.Private}

	if from.Token == "" {
		d.batch.Position.Private = api.JoinKeys(batch.Private)
		d.batch.Events = append(d.batch.Events, fold.Event{Kind: fold.ResetAll})
	}

	var text []byte
	for _, line := range batch.Lines {
		kind, known := eventKinds[line.Op]
		if !known {
			continue
		}

		// Encode the user as a gateway does, so that an ETag stands for the same bytes from either source.
		text = text[:0]
		if u := line.User; kind == fold.Copy || kind == fold.Write {
			text = api.AppendUser(text, api.RecordOf(&u), api.Include{})
		}
		user := fold.User{Epoch: line.Epoch, LSN: line.LSN, JSON: string(text)}
		user.Created, _ = api.ParseTime(line.Created) // a time that cannot be read is unknown
		user.Updated, _ = api.ParseTime(line.Updated)
		d.batch.Events = append(d.batch.Events, fold.Event{Kind: kind, Key: fold.Key{Shard: line.Shard, ID: line.User.ID},
			User: user})
	}

	for number := from.Partition.Index; number < batch.Shards; number += from.Partition.Count {
		switch batch.StateOf(number) {
		case httpapi.ShardCurrent:
			d.current = append(d.current, number)
		case httpapi.ShardBehind, httpapi.ShardCopying:
			d.behind = append(d.behind, number)
		}
	}

	return d
}
