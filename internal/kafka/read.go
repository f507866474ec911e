package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

// ReadFrom calls visit for the records that some partitions have at the time of the call, in order within each. It
// begins at the offsets in from, or at the oldest records if those are later. A tombstone has a nil Value. ReadFrom
// stops at visit's first error, and uses connections of its own.
//
// Compaction never removes a partition's last record, so ReadFrom always reaches the end.
func ReadFrom(ctx context.Context, flags Flags, topic string, from map[int32]int64,
	visit func(*kgo.Record) error) error {
	oldest := kgo.NewOffset().AtStart()
	client, err := Connect(ctx, flags, kgo.KeepControlRecords(), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.ConsumeResetOffset(oldest))
	if err != nil {
		return err
	}
	defer client.Close()

	extent, err := inspect(ctx, kadm.NewClient(client), topic)
	if err != nil {
		return markUnreachable(err)
	}

	unread := map[int32]kgo.Offset{}
	for partition, offset := range from {
		if int(partition) >= len(extent.Ends) {
			return fmt.Errorf("the topic %s has no partition %d", topic, partition)
		}
		offset = max(offset, extent.Starts[partition])
		if offset < extent.Ends[partition] {
			unread[partition] = kgo.NewOffset().At(offset)
		}
	}

	client.AddConsumePartitions(map[string]map[int32]kgo.Offset{topic: maps.Clone(unread)})
	for len(unread) > 0 {
		poll, cancel := context.WithTimeout(ctx, requestTimeout)
		fetches := client.PollFetches(poll)
		cancel()
		if err := fetches.Err(); err != nil {
			return markUnreachable(fmt.Errorf("read the topic %s: %w", topic, namePermission(err, "READ")))
		}

		for record := range fetches.RecordsAll() {
			if record.Offset+1 >= extent.Ends[record.Partition] {
				delete(unread, record.Partition)
			}
			if record.Attrs.IsControl() {
				continue
			}
			if err := visit(record); err != nil {
				return err
			}
		}
	}

	return nil
}

// Extent says which records a topic has.
type Extent struct {
	ID           string  // changes if the topic is deleted and created again; "" before Kafka 2.8
	Starts, Ends []int64 // by partition: the offset of the oldest record, and the one that the next record will get
	epochs       []int32 // by partition: the leader epoch of the broker that gave the end, or -1
}

// Inspect returns the extent of a writer's topic. If the topic no longer exists, the error matches ErrLost.
func Inspect(ctx context.Context, w Writer) (Extent, error) { return inspect(ctx, w.admin, w.Topic) }

// InspectTopic is like Inspect, for another topic of the same Kafka cluster.
func InspectTopic(ctx context.Context, w Writer, topic string) (Extent, error) {
	return inspect(ctx, w.admin, topic)
}

// inspect returns the extent of a topic. It waits for the brokers to respond, and for the partitions to have leaders.
func inspect(ctx context.Context, admin *kadm.Client, topic string) (Extent, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	for previous := error(nil); ; time.Sleep(topicPoll) {
		extent, err := requestExtent(ctx, admin, topic)
		err = confirmDeletion(ctx, admin, topic, err)
		switch {
		case err == nil || errors.Is(err, ErrLost):
			return extent, err
		case ctx.Err() != nil:
			err = cmp.Or(previous, err) // an attempt that was cut short says less
		case IsTemporary(err):
			previous = err
			continue
		}

		return Extent{}, fmt.Errorf("find the offsets of the topic %s: %w", topic, namePermission(err, "WRITE"))
	}
}

func requestExtent(ctx context.Context, admin *kadm.Client, topic string) (extent Extent, err error) {
	metadata, err := admin.Metadata(ctx, topic)
	detail := metadata.Topics[topic]
	if err := cmp.Or(err, detail.Err); err != nil {
		return Extent{}, err
	}

	if detail.ID != (kadm.TopicID{}) {
		extent.ID = detail.ID.String()
	}

	starts, startErr := admin.ListStartOffsets(ctx, topic)
	ends, endErr := admin.ListEndOffsets(ctx, topic)
	err = cmp.Or(startErr, endErr, starts.Error(), ends.Error())
	for partition := range int32(len(detail.Partitions)) {
		start, hasStart := starts.Lookup(topic, partition)
		end, hasEnd := ends.Lookup(topic, partition)
		if err == nil && !(hasStart && hasEnd) {
			err = kerr.UnknownTopicOrPartition
		}
		extent.Starts, extent.Ends = append(extent.Starts, start.Offset), append(extent.Ends, end.Offset)
		extent.epochs = append(extent.epochs, end.LeaderEpoch)
	}

	return extent, err
}

// witnessTimeout is how long CheckCurrent waits for the brokers.
const witnessTimeout = 5 * time.Second

// CheckCurrent returns a temporary error if any broker knows a later leader than one that gave an extent. A broker that
// is cut off from the controller keeps responding as the leader, and its old offsets look like a loss.
func CheckCurrent(ctx context.Context, w Writer, topic string, extent Extent) error {
	ctx, cancel := context.WithTimeout(ctx, witnessTimeout)
	defer cancel()

	var witnesses errgroup.Group
	for _, broker := range w.client.DiscoveredBrokers() {
		witnesses.Go(func() error {
			request := kmsg.NewPtrMetadataRequest()
			request.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
			response, err := request.RequestWith(ctx, broker)
			if err != nil || len(response.Topics) == 0 {
				return nil // a dead broker must not hide a real loss
			}

			for _, p := range response.Topics[0].Partitions {
				hasEpoch := int(p.Partition) < len(extent.epochs) && extent.epochs[p.Partition] >= 0
				if hasEpoch && extent.epochs[p.Partition] < p.LeaderEpoch {
					return fmt.Errorf("a former leader responded for partition %d of the topic %s: %w", p.Partition,
						topic, kerr.NotLeaderForPartition)
				}
			}
			return nil
		})
	}

	return witnesses.Wait()
}
