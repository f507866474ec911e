package sink

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tandem/gateway/api"
	"tandem/gateway/client"
)

// slowAfter is how long the sink waits for Kafka before it logs a warning.
const slowAfter = 5 * time.Second

// progress has the sink's positions in the feed.
type progress struct {
	produced string // the token up to which all lines were passed to the producer
	saved    string // the token in the position topic
	savedAt  time.Time
}

// Run publishes the feed until ctx ends, and then returns nil. It retries while the gateway or Kafka is unavailable,
// and fails if either rejects a request permanently. After a gap in the feed, the error matches client.ErrGap.
func Run(ctx context.Context, s Sink, gateways []client.Client) error {
	// kafkaCtx ends StopGrace after ctx, so that a stopping sink can still save its position, and the next start
	// publishes no duplicates.
	kafkaCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(s.StopGrace, cancel) })()

	var (
		at       = progress{produced: s.saved, saved: s.saved}
		pending  []*kgo.Record // the lines since the last checkpoint
		copying  = map[int]bool{}
		outage   string
		feedErr  error
		kafkaErr error
	)
	query := client.FeedQuery{Since: cmp.Or(s.saved, s.Since), Follow: true, OnGap: s.OnGap}
	if s.saved != "" {
		fmt.Fprintf(s.Log, "resuming from the position in %s%s\n", s.Topic, PositionSuffix)
	}

	for item, err := range client.ResumeFeed(ctx, gateways, query, 0) {
		if err != nil {
			feedErr = err
			break
		}

		switch item.Op {
		case client.OpConnected:
			outage = ""
			fmt.Fprintf(s.Log, "publishing the feed to %s (%d partitions)\n", s.Topic, s.partitions)

		case client.OpDisconnected:
			pending = nil
			clear(copying)
			if item.Problem.Detail != outage {
				outage = item.Problem.Detail
				fmt.Fprintf(s.Log, "%s; retrying\n", outage)
			}
			at, kafkaErr = save(kafkaCtx, s, at)

		case api.OpCheckpoint:
			produce(kafkaCtx, s, pending)
			pending = nil
			at.produced = item.Token
			if time.Since(at.savedAt) >= s.SaveEvery {
				at, kafkaErr = save(kafkaCtx, s, at)
			}

		case api.OpCopy:
			// Save the position before publishing a shard's first copied user. The saved token records the point in the
			// shard's log after which events are sent. Without it, a sink that restarts after a crash would copy from a
			// later point. It would miss the deletions in between, so deleted users would stay in the topic.
			if !copying[item.Shard] {
				copying[item.Shard] = true
				at, kafkaErr = save(kafkaCtx, s, at)
			}
			pending = appendRecords(pending, s, item)

		case api.OpReset:
			// Save the position before publishing a reset. The last checkpoint's token already records that the shard
			// must be copied again, so even after a crash a new copy follows the reset.
			delete(copying, item.Shard)
			at, kafkaErr = save(kafkaCtx, s, at)
			pending = appendRecords(pending, s, item)

		case api.OpCreate, api.OpUpdate, api.OpDelete:
			pending = appendRecords(pending, s, item)
		}

		if kafkaErr != nil {
			break
		}
	}

	if kafkaErr == nil {
		_, kafkaErr = save(kafkaCtx, s, at)
	}

	switch {
	case ctx.Err() == nil:
		return cmp.Or(kafkaErr, feedErr)
	case kafkaErr != nil:
		fmt.Fprintf(s.Log, "stopped without saving the position, so the next start repeats some events: %v\n", kafkaErr)
	}

	return nil
}

// appendRecords appends the record for a line about a user, or one for each partition if the line is a reset.
func appendRecords(records []*kgo.Record, s Sink, item client.FeedItem) []*kgo.Record {
	value := bytes.Clone(bytes.TrimSuffix(item.Raw, []byte("\n")))

	if item.Op == api.OpReset {
		// This key cannot collide with a user's, because ids contain no slash.
		key := fmt.Appendf(nil, "reset/%d", item.Shard)
		for partition := range s.partitions {
			records = append(records, &kgo.Record{Topic: s.Topic, Partition: partition, Key: key, Value: value})
		}
		return records
	}

	// Choose the partition with the same key hash as Kafka's Java client, so that the topic can be joined with others
	// that are keyed by user id.
	record := &kgo.Record{Topic: s.Topic, Key: []byte(item.User.ID), Value: value}
	byKey := kgo.StickyKeyPartitioner(nil).ForTopic(s.Topic)
	record.Partition = int32(byKey.Partition(record, int(s.partitions)))

	return append(records, record)
}

// produce passes records to the producer. It blocks only while too many records are unacknowledged.
func produce(ctx context.Context, s Sink, records []*kgo.Record) {
	defer warnIfSlow(s).Stop()

	finished := keepFirstError(s.failed)
	for _, record := range records {
		s.client.Produce(ctx, record, finished)
	}
}

// keepFirstError returns a callback for Produce that sends a record's error to failed, unless failed already holds one.
func keepFirstError(failed chan<- error) func(*kgo.Record, error) {
	return func(_ *kgo.Record, err error) {
		if err != nil && len(failed) == 0 { // the send cannot block, because the producer runs one callback at a time
			failed <- err
		}
	}
}

// save waits until Kafka has acknowledged all records, and then writes the position.
func save(ctx context.Context, s Sink, at progress) (progress, error) {
	if at.produced == at.saved {
		return at, nil
	}
	defer warnIfSlow(s).Stop()

	if err := flush(ctx, s); err != nil {
		return at, fmt.Errorf("cannot publish to the topic %s: %w", s.Topic, err)
	}

	position := s.Topic + PositionSuffix
	record := &kgo.Record{Topic: position, Key: []byte(s.Topic), Value: []byte(at.produced)}
	s.client.Produce(ctx, record, keepFirstError(s.failed))
	if err := flush(ctx, s); err != nil {
		return at, fmt.Errorf("cannot save the position in the topic %s: %w", position, err)
	}

	return progress{produced: at.produced, saved: at.produced, savedAt: time.Now()}, nil
}

// flush waits until every record is acknowledged or has failed, and returns the first failure.
func flush(ctx context.Context, s Sink) error {
	if err := s.client.Flush(ctx); err != nil {
		return err
	}

	select {
	case err := <-s.failed:
		return err
	default:
		// If ctx has ended, the producer may have dropped a record before buffering it. Flush does not wait for such a
		// record, so its success does not prove that everything was stored.
		return ctx.Err()
	}
}

// warnIfSlow starts a timer that reports a long wait for Kafka.
func warnIfSlow(s Sink) *time.Timer {
	return time.AfterFunc(slowAfter, func() {
		fmt.Fprintf(s.Log, "Kafka has not acknowledged %d records for %v; still trying\n",
			s.client.BufferedProduceRecords(), slowAfter)
	})
}
