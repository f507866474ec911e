package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	maxBatchBytes = 1_000_012 // the lowest default of max.message.bytes in any Kafka release
	minBatchBytes = 512       // the lowest limit that franz-go accepts

	batchOverhead  = 100 // upper bound on the framing of a batch with one record
	headerOverhead = 10  // upper bound on the framing of a record's header
)

// ErrLost marks a sign that Kafka no longer has records that it acknowledged.
var ErrLost = errors.New("the broker has lost records")

// lossErrors are the responses of a broker that lacks the producer's previous batch, or has replaced the topic.
var lossErrors = []error{kerr.OutOfOrderSequenceNumber, kerr.UnknownProducerID, kerr.InvalidProducerEpoch,
	kerr.InvalidProducerIDMapping, kerr.UnknownTopicID}

// producer is an idempotent client that waits for all in-sync replicas. franz-go cannot change a client's limit for
// batches, nor continue after a loss, so a Writer replaces its producer in both cases.
type producer struct {
	limit  int         // max size of a batch, in bytes
	client *kgo.Client // nil until it is needed

	loaded     <-chan struct{} // closed once the client knows the topic's partitions, or has given up
	markLoaded func()
}

// Write stores records in order, each in the partition that it names, and sets their topic and offset. It retries
// without limit while Kafka is unavailable; see Stall. If a record fails, its offset is -1, and no later one is stored
// in its partition.
//
// Calls must not overlap. Once ctx has ended a call, the writer can only be closed.
func Write(ctx context.Context, w Writer, records []*kgo.Record) error {
	if len(records) == 0 {
		return nil
	}
	defer watchWrite(w)()

	for _, record := range records {
		record.Topic, record.Offset = w.Topic, -1
	}

	for {
		// Whether a record is too large is for the broker to say: it sees the compressed size and the current limit.
		needed := largestBatch(records)
		if needed > w.producer.Load().limit {
			resetProducer(w, needed)
		}
		if err := startProducer(w); err != nil {
			return err
		}

		p := w.producer.Load()
		failed, err := send(ctx, p, records)
		if err == nil || ctx.Err() != nil {
			return err
		}

		isTooLarge := errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
		if !isTooLarge {
			resetProducer(w, p.limit)
			return explainWrite(w.Topic, confirmDeletion(ctx, w.admin, w.Topic, err))
		}
		if p.limit <= largestBatch(failed) {
			resetProducer(w, p.limit)
			return explainTooLarge(ctx, w, failed, err)
		}

		resetProducer(w, p.limit/2)
		records = failed
	}
}

// largestBatch returns the lowest limit for batches that each of the records fits.
func largestBatch(records []*kgo.Record) int {
	largest := minBatchBytes
	for _, r := range records {
		size := batchOverhead + len(r.Key) + len(r.Value)
		for _, header := range r.Headers {
			size += headerOverhead + len(header.Key) + len(header.Value)
		}
		largest = max(largest, size)
	}

	return largest
}

// resetProducer closes a writer's producer, and sets the limit for the next.
func resetProducer(w Writer, limit int) {
	if old := w.producer.Swap(&producer{limit: limit}); old.client != nil {
		old.client.Close()
	}
}

// startProducer gives a writer's producer a client, unless it has one.
func startProducer(w Writer) (err error) {
	p := *w.producer.Load()
	if p.client != nil {
		return nil
	}

	loading, markLoaded := context.WithCancel(context.Background())
	p.loaded, p.markLoaded = loading.Done(), markLoaded
	partitioner := kgo.BasicConsistentPartitioner(func(string) func(*kgo.Record, int) int {
		markLoaded()
		return func(r *kgo.Record, _ int) int { return int(r.Partition) }
	})

	codec := codecs[strings.ToLower(w.flags.Compression)]
	options := []kgo.Opt{kgo.RecordPartitioner(partitioner), kgo.ManualFlushing(),
		kgo.MaxBufferedRecords(math.MaxInt32), kgo.ProducerBatchMaxBytes(int32(p.limit)),
		kgo.ProducerBatchCompression(codec, kgo.NoCompression()), kgo.StopProducerOnDataLossDetected(),
		kgo.RetryTimeout(requestTimeout), kgo.WithLogger(w.watch), kgo.WithHooks(w.watch)}

	// A low limit would mean many round trips, so apply it to the compressed size, as the broker does. Consumers still
	// get no batch that is larger than usual after decompression.
	if p.limit < maxBatchBytes {
		options = append(options, kgo.StreamingCompression(), kgo.MaxDecompressBatchBytes(maxBatchBytes))
	}
	p.client, err = kgo.NewClient(slices.Concat(w.client.Opts(), options)...)
	w.producer.Store(&p)

	return err
}

// send produces records, and returns those that failed, in order, with the first error.
//
// A failed batch also fails the records that the client has buffered for its partition, but not those that arrive
// later. So nothing is flushed until all records are in their partitions' buffers.
func send(ctx context.Context, p *producer, records []*kgo.Record) (failed []*kgo.Record, err error) {
	errs := make([]error, len(records))
	for i, record := range records {
		p.client.Produce(context.Background(), record, func(_ *kgo.Record, err error) {
			errs[i] = err
			if err != nil {
				p.markLoaded()
			}
		})

		select {
		case <-p.loaded:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}

	// Flush overlooks a topic whose partitions the client is just storing, so it is repeated.
	for flushed := false; !flushed; {
		attempt, cancel := context.WithTimeout(ctx, time.Second)
		flushed = p.client.Flush(attempt) == nil
		cancel()
		if !flushed && ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}

	for i, record := range records {
		if errs[i] != nil {
			failed = append(failed, record)
		}
	}

	return failed, cmp.Or(errs...)
}

// explainTooLarge names the largest of the failed records, and the topic's current limit.
func explainTooLarge(ctx context.Context, w Writer, failed []*kgo.Record, err error) error {
	limit := maxMessageBytes
	if errors.Is(err, kerr.RecordListTooLarge) {
		limit = "segment.bytes"
	}
	if configs, _ := readConfigs(ctx, w.admin, w.Topic); configs[limit] != "" { // needs an optional permission
		limit += "=" + configs[limit]
	}
	largest := slices.MaxFunc(failed, func(a, b *kgo.Record) int { return len(a.Value) - len(b.Value) })

	return fmt.Errorf("write to the topic %s: the record with the key %q needs up to %d bytes, which exceeds %s: %w",
		w.Topic, largest.Key, largestBatch(failed), limit, err)
}

// explainWrite wraps the error of a record with its probable cause.
func explainWrite(topic string, err error) error {
	switch {
	case slices.ContainsFunc(lossErrors, func(loss error) bool { return errors.Is(err, loss) }):
		return fmt.Errorf("%w of the topic %s: %w", ErrLost, topic, err)
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		return fmt.Errorf("write to the topic %s: %w; before Kafka 2.8, this needs the permission IDEMPOTENT_WRITE "+
			"on the cluster", topic, err)
	}

	return fmt.Errorf("write to the topic %s: %w", topic, namePermission(err, "WRITE"))
}
