package sink

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/semaphore"

	"tandem/client/httpapi"
	"tandem/internal/kafka"
	"tandem/wire/api"
)

const (
	maxWriteBytes = 4 << 20         // a write takes no further batch at this size, so that a stop can wait for it
	checkTimeout  = 5 * time.Second // how long publishing may pause for a check of the topic
)

// progress is how far a session has come. Each stage is at or before the previous one.
type progress struct {
	taken   httpapi.Line  // the checkpoint of the last batch taken from the queue
	pending []*kgo.Record // the records up to it that are not written yet
	bytes   int64         // their approximate size

	written position // what Kafka has acknowledged
	saved   position
	savedAt time.Time

	copying map[int]bool // the shards whose copy has begun in this session
	isStale bool         // every shard must be reset before the first batch
}

// publish publishes the feed until ctx ends or something fails, and returns the saved position.
func publish(ctx context.Context, s session) (position, error) {
	// kafkaCtx ends StopGrace after ctx, so that a stopping sink can still save its position, and the next start
	// publishes no duplicates.
	kafkaCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(s.StopGrace, cancel) })()

	feedCtx, stopFeed := context.WithCancel(ctx)
	queue, room := make(chan delivery, maxQueuedBatches), semaphore.NewWeighted(maxQueuedBytes)
	var reader sync.WaitGroup
	reader.Go(func() { readAhead(feedCtx, s, queue, room) })
	defer reader.Wait()
	defer stopFeed()

	p := progress{written: s.start, saved: s.saved, copying: map[int]bool{}, isStale: s.isStale}
	p.taken.Token = s.start.Token
	nextCheck := time.After(s.CheckEvery)

	var err, feedErr error
	for ctx.Err() == nil && err == nil && feedErr == nil {
		select {
		case <-ctx.Done():

		case <-nextCheck:
			err = check(ctx, s, p.written)
			nextCheck = time.After(s.CheckEvery)

		case d := <-queue:
			room.Release(d.weight)
			if d.err != nil {
				feedErr = feedError{d.err}
				break
			}

			if d.Broken != nil || beginsShard(d.Batch, p.copying) {
				p, err = write(kafkaCtx, s, p)
				if err == nil {
					p, err = save(kafkaCtx, s, p)
				}
			}
			if err != nil || d.Broken != nil {
				break
			}

			p = take(p, d, s.events.Partitions)
			if len(queue) == 0 || len(p.pending) == 0 || p.bytes >= maxWriteBytes {
				p, err = write(kafkaCtx, s, p)
			}
			if err == nil && len(p.pending) == 0 && time.Since(p.savedAt) >= s.SaveEvery {
				p, err = save(kafkaCtx, s, p)
			}
		}
	}

	if err == nil {
		p, err = write(kafkaCtx, s, p)
	}
	if err == nil {
		p, err = save(kafkaCtx, s, p)
	}
	if err != nil && ctx.Err() != nil {
		fmt.Fprintf(s.Log, "stopped without saving the position, so the next start repeats some events: %v\n", err)
	}

	return p.saved, cmp.Or(err, feedErr)
}

// beginsShard reports whether the position before a batch must be saved before the batch is written:
//   - The batch begins a shard's copy. That position has the point in the shard's log after which events are sent.
//     Without it, a sink that restarts after a crash would copy from a later point. It would miss the deletions in
//     between, so deleted users would stay in the topic.
//   - The batch has a reset. That position says that the shard must be copied again, so even after a crash a new copy
//     follows the reset.
func beginsShard(batch httpapi.Batch, copying map[int]bool) bool {
	return slices.ContainsFunc(batch.Lines, func(line httpapi.Line) bool {
		return line.Op == api.OpReset || line.Op == api.OpCopy && !copying[line.Shard]
	})
}

// take adds a batch to the pending records.
func take(p progress, d delivery, partitions int32) progress {
	for shard := 0; p.isStale && shard < d.Shards; shard++ {
		p.pending = appendReset(p.pending, shard, partitions)
	}

	for _, line := range d.Lines {
		switch line.Op {
		case api.OpReset:
			delete(p.copying, line.Shard)
			p.pending = appendReset(p.pending, line.Shard, partitions)
		case api.OpCopy:
			p.copying[line.Shard] = true
			fallthrough
		case api.OpCreate, api.OpUpdate, api.OpDelete:
			p.pending = append(p.pending, userRecord(line, partitions))
		}
	}

	p.taken, p.isStale = d.Checkpoint, false
	p.bytes += d.weight

	return p
}

// write writes the pending records, and checks that they follow the earlier ones.
func write(ctx context.Context, s session, p progress) (progress, error) {
	err := kafka.Write(ctx, s.events, p.pending)
	if err != nil && ctx.Err() != nil {
		return p, err // the producer may still be changing the records
	}

	// The records of a failed write count too: some may have been stored in place of lost ones.
	tails, loss := advance(p.written.Tails, p.pending)
	if loss != "" {
		p.saved.Lost = cmp.Or(p.saved.Lost, findOverlap(p.saved, p.pending))
		err = fmt.Errorf("%w of the topic %s: %s", kafka.ErrLost, s.Topic, loss)
	}
	if err != nil {
		return p, err
	}

	reportWrite(s.monitor, len(p.pending), p.taken)
	p.written.Token, p.written.Tails = p.taken.Token, tails
	p.pending, p.bytes = nil, 0

	return p, nil
}

// save saves the position up to which Kafka has acknowledged the records.
func save(ctx context.Context, s session, p progress) (progress, error) {
	isSaved := p.written.Token == p.saved.Token && p.saved.Tails != nil && p.saved.Lost == ""
	if isSaved || p.written.Token == "" {
		return p, nil
	}

	if err := writePosition(ctx, s, p.written); err != nil {
		return p, err
	}
	p.saved, p.savedAt = p.written, time.Now()

	return p, nil
}

// check notices a loss that no write has revealed, as when the cluster is idle. It only reports other failures.
func check(ctx context.Context, s session, at position) error {
	limited, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	extent, err := kafka.Inspect(limited, s.events)
	loss := compareExtent(at, extent)
	if err == nil && loss != "" {
		err = kafka.CheckCurrent(ctx, s.events, s.Topic, extent)
	}

	switch {
	case ctx.Err() != nil:
		return nil
	case errors.Is(err, kafka.ErrLost):
		return err
	case err != nil:
		reportKafka(s.monitor, err.Error()+"; still trying")
		return nil
	case loss != "":
		return fmt.Errorf("%w of the topic %s: %s", kafka.ErrLost, s.Topic, loss)
	}
	reportKafka(s.monitor, "")

	return nil
}

// userRecord returns the record for a line about a user. It chooses the partition with the same key hash as Kafka's
// Java client, so that the topic can be joined with others that are keyed by user id.
func userRecord(line httpapi.Line, partitions int32) *kgo.Record {
	record := &kgo.Record{Key: []byte(line.User.ID), Value: bytes.TrimSuffix(line.Raw, []byte("\n"))}
	byKey := kgo.StickyKeyPartitioner(nil).ForTopic("")
	record.Partition = int32(byKey.Partition(record, int(partitions)))

	return record
}

// appendReset appends a shard's reset line for each partition. Kafka has no order across partitions, so the line names
// the one whose users it forgets: a consumer may already have read the new copy from the others.
func appendReset(records []*kgo.Record, shard int, partitions int32) []*kgo.Record {
	key := fmt.Appendf(nil, "reset/%d", shard) // cannot collide with a user's key, because ids contain no slash
	for partition := range partitions {
		value := fmt.Appendf(nil, `{"op":"reset","shard":%d,"partition":%d}`, shard, partition)
		records = append(records, &kgo.Record{Partition: partition, Key: key, Value: value})
	}

	return records
}
