package kafka

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The special timestamps with which a Kafka request for offsets selects the end or the start of a partition.
const (
	latest   = -1
	earliest = -2
)

// ReadToEnd calls visit for every record that one partition has at the time of the call, oldest first. A tombstone has
// a nil Value. ReadToEnd stops at visit's first error, and uses connections of its own.
//
// Compaction never removes a partition's last record, so ReadToEnd always reaches the end.
func ReadToEnd(ctx context.Context, flags Flags, topic string, partition int32, visit func(*kgo.Record) error) error {
	start := kgo.NewOffset().AtStart()
	client, err := Connect(ctx, flags, kgo.KeepControlRecords(), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.ConsumeResetOffset(start))
	if err != nil {
		return err
	}
	defer client.Close()

	next, err := listOffset(ctx, client, topic, partition, earliest)
	if err != nil {
		return fmt.Errorf("find the start of the topic %s, partition %d: %w", topic, partition, err)
	}

	end, err := listOffset(ctx, client, topic, partition, latest)
	if err != nil {
		return fmt.Errorf("find the end of the topic %s, partition %d: %w", topic, partition, err)
	}

	client.AddConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: start}})
	for next < end {
		poll, cancel := context.WithTimeout(ctx, requestTimeout)
		fetches := client.PollFetches(poll)
		cancel()
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("read the topic %s, partition %d, at offset %d of %d: %w", topic, partition, next, end, err)
		}

		for record := range fetches.RecordsAll() {
			next = record.Offset + 1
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

// listOffset returns the earliest or latest offset of a partition. It waits for the partition to have a leader.
func listOffset(ctx context.Context, client *kgo.Client, topic string, partition int32, which int64) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	asked := kmsg.NewListOffsetsRequestTopicPartition()
	asked.Partition, asked.Timestamp = partition, which
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic,
		Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked}}}

	for {
		response, err := request.RequestWith(ctx, client)
		if err == nil && (len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1) {
			err = kerr.UnknownTopicOrPartition
		}
		if err == nil {
			err = kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
		}

		switch {
		case err == nil:
			return response.Topics[0].Partitions[0].Offset, nil
		case !kerr.IsRetriable(err) || ctx.Err() != nil:
			return 0, err
		}
		time.Sleep(topicPoll)
	}
}
