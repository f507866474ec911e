// Package follow reads the change feed for an aggregator, as batches that each end at a checkpoint.
package follow

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"tandem/gateway/aggregator/fold"
	"tandem/gateway/api"
	"tandem/gateway/client"
	"tandem/wire"
)

// The pause before a reconnect doubles from minPause to maxPause.
const (
	minPause = 50 * time.Millisecond
	maxPause = time.Second
)

// errUnusable marks a failure that ends the process, because no reconnect can overcome it.
var errUnusable = errors.New("cannot follow this cluster")

// Delivery is a batch, or why the feed has broken.
type Delivery struct {
	Batch    fold.Batch
	CaughtUp bool
	Err      error
}

// Feed says where to read, and where to deliver.
type Feed struct {
	Gateway    client.Client
	Deliveries chan<- Delivery
	Log        *slog.Logger

	// If OneCluster is set, the snapshots cannot change clusters. Cluster is then their incarnation, or "" for the first
	// one that responds.
	OneCluster bool
	Cluster    string
}

// Run delivers the feed from a position until ctx is canceled. It outlasts every failure of the gateway, because the
// users in memory may then be the only ones that can be read.
func Run(ctx context.Context, f Feed, at fold.Position) error {
	pause := minPause

	for {
		began := time.Now()
		next, err := readConnection(ctx, f, at)
		if ctx.Err() != nil {
			return nil
		}
		if errors.Is(err, errUnusable) {
			return err
		}

		at = next
		if f.OneCluster && f.Cluster == "" {
			f.Cluster = at.Incarnation
		}

		// A gap within a cluster resets only its shard, so this token is another cluster's, or unreadable.
		if at.Token != "" && (errors.Is(err, client.ErrGap) || client.StatusOf(err) == http.StatusBadRequest) {
			f.Log.Warn("the gateway cannot resume from this aggregator's position; copying all users again", "error", err)
			at.Token = ""
			continue
		}

		f.Deliveries <- Delivery{Err: err}
		pause = min(2*pause, maxPause)
		if time.Since(began) > maxPause {
			pause = minPause
		}

		select {
		case <-ctx.Done():
			return nil
		case <-time.After(pause):
		}
	}
}

// readConnection delivers the batches of one connection, and returns the position after the last one. The lines after
// the last checkpoint are dropped; the next connection repeats them.
func readConnection(ctx context.Context, f Feed, at fold.Position) (fold.Position, error) {
	query := client.FeedQuery{Since: at.Token, Follow: true, Partition: at.Partition.String(), OnGap: "copy"}

	var events []fold.Event
	if at.Token == "" {
		events = append(events, fold.Event{Kind: fold.ResetAll})
	}

	for item, err := range client.ReadFeed(ctx, f.Gateway, query) {
		if err != nil {
			return at, err
		}

		switch item.Op {
		case client.OpConnected:
			if f.Cluster != "" && f.Cluster != item.Incarnation {
				return at, fmt.Errorf("%w: it is %s, but the topic has snapshots of the cluster %s; delete the topic, or "+
					"choose another --kafka-topic", errUnusable, item.Incarnation, f.Cluster)
			}

		case api.OpCheckpoint:
			at = fold.Position{Incarnation: item.Incarnation, Shards: item.Shards, Partition: at.Partition,
				Token: item.Token, Copying: item.Copying}
			f.Deliveries <- Delivery{Batch: fold.Batch{Events: events, Position: at}, CaughtUp: item.CaughtUp}
			events = nil

		default:
			if kind, known := eventKinds[item.Op]; known {
				events = append(events, eventOf(kind, &item.FeedLine))
			}
		}
	}

	return at, client.ErrTruncated
}

// eventKinds maps the feed's ops to events. A later release may add ops, which do not concern an aggregator.
var eventKinds = map[string]fold.Kind{api.OpCopy: fold.Copy, api.OpCreate: fold.Write, api.OpUpdate: fold.Write,
	api.OpDelete: fold.Delete, api.OpReset: fold.Reset}

// eventOf encodes the user as a gateway does, so that an ETag stands for the same bytes wherever the user is read.
func eventOf(kind fold.Kind, line *api.FeedLine) fold.Event {
	e := fold.Event{Kind: kind, Key: fold.Key{Shard: line.Shard, ID: line.User.ID},
		User: fold.User{Epoch: line.Epoch, LSN: line.LSN}}

	if kind == fold.Copy || kind == fold.Write {
		record := wire.Record{ID: line.User.ID, Name: line.User.Name, Email: line.User.Email, Group: line.User.Group}
		e.User.JSON = string(api.AppendUser(make([]byte, 0, 256), &record))
	}

	return e
}
