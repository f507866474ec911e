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

// slowAfter is how long the sink waits for Kafka before it says so.
const slowAfter = 5 * time.Second

// progress is how far the sink has come.
type progress struct {
	produced string // the token up to which all lines were passed to the producer
	saved    string // the token in the position topic
	savedAt  time.Time
}

// Run publishes the feed until ctx ends, which is not an error. It waits out failures of the gateway and of Kafka, and
// fails if either rejects it for good. A gap is a client.ErrGap.
func Run(ctx context.Context, s Sink, gateways []client.Client) error {
	// Kafka gets a little longer than the feed, so that a stop saves the position and the next start repeats nothing.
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
			// The checkpoint before a shard's first copied user has the position from which its events follow. If a
			// crash lost it, the copy would restart, and a user deleted meanwhile would stay in the topic.
			if !copying[item.Shard] {
				copying[item.Shard] = true
				at, kafkaErr = save(kafkaCtx, s, at)
			}
			pending = appendRecords(pending, s, item)

		case api.OpReset:
			// The checkpoint before a reset announces it. Once that is saved, the new copy follows even after a crash.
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
		key := fmt.Appendf(nil, "reset/%d", item.Shard) // no user's id has a slash
		for partition := range s.partitions {
			records = append(records, &kgo.Record{Topic: s.Topic, Partition: partition, Key: key, Value: value})
		}
		return records
	}

	// This is the hash of Kafka's Java client, so the topic can be joined with others that are keyed by user id.
	record := &kgo.Record{Topic: s.Topic, Key: []byte(item.User.ID), Value: value}
	byKey := kgo.StickyKeyPartitioner(nil).ForTopic(s.Topic)
	record.Partition = int32(byKey.Partition(record, int(s.partitions)))

	return append(records, record)
}

// produce passes records to the producer. It waits only if too many are unacknowledged.
func produce(ctx context.Context, s Sink, records []*kgo.Record) {
	defer warnIfSlow(s).Stop()

	finished := keepFirstError(s.failed)
	for _, record := range records {
		s.client.Produce(ctx, record, finished)
	}
}

// keepFirstError returns the function with which the producer reports the outcome of a record.
func keepFirstError(failed chan<- error) func(*kgo.Record, error) {
	return func(_ *kgo.Record, err error) {
		if err != nil && len(failed) == 0 { // the producer reports one record at a time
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
		return at, fmt.Errorf("publish to the topic %s: %w", s.Topic, err)
	}

	position := s.Topic + PositionSuffix
	record := &kgo.Record{Topic: position, Key: []byte(s.Topic), Value: []byte(at.produced)}
	s.client.Produce(ctx, record, keepFirstError(s.failed))
	if err := flush(ctx, s); err != nil {
		return at, fmt.Errorf("save the position in the topic %s: %w", position, err)
	}

	return progress{produced: at.produced, saved: at.produced, savedAt: time.Now()}, nil
}

// flush waits for all records, and returns the error of the first that has failed.
func flush(ctx context.Context, s Sink) error {
	if err := s.client.Flush(ctx); err != nil {
		return err
	}

	select {
	case err := <-s.failed:
		return err
	default:
		return ctx.Err() // Flush does not wait for a record that was cancelled before it was buffered
	}
}

// warnIfSlow starts a timer that reports a long wait for Kafka.
func warnIfSlow(s Sink) *time.Timer {
	return time.AfterFunc(slowAfter, func() {
		fmt.Fprintf(s.Log, "Kafka has not acknowledged %d records for %v; still trying\n",
			s.client.BufferedProduceRecords(), slowAfter)
	})
}
