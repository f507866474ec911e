package kafka

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// BrokerDefault, used as the number of partitions or replicas, leaves the choice to the broker.
const BrokerDefault = -1

const (
	cleanupPolicy = "cleanup.policy"
	compact       = "compact"
)

// topicPoll is the pause between attempts while waiting for the brokers to know a new topic or a partition's leader.
const topicPoll = 100 * time.Millisecond

// Topic describes a topic to create. Its replication factor is the broker's default.
type Topic struct {
	Name       string
	Partitions int32 // number of partitions, or BrokerDefault
	Compacted  bool
}

// maxTopicName is Kafka's limit for the length of a topic's name.
const maxTopicName = 249

// CheckTopicName returns an error if name is not a valid topic name, or has no room for a suffix of the given length.
func CheckTopicName(name string, suffix int) error {
	const valid = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-"
	if name == "" || name == "." || name == ".." || len(name) > maxTopicName-suffix || strings.Trim(name, valid) != "" {
		return fmt.Errorf("expected 1 to %d letters, digits, '.', '_' and '-', found %.80q", maxTopicName-suffix, name)
	}

	return nil
}

// EnsureTopic creates a topic if it is missing, and returns how many partitions it has, which for an existing topic may
// differ from the request. It rejects an existing topic that should be compacted but lets records expire.
func EnsureTopic(ctx context.Context, client *kgo.Client, topic Topic) (int32, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	partitions, err := countPartitions(ctx, client, topic.Name)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		if err := createTopic(ctx, client, topic); err != nil {
			return 0, fmt.Errorf("create the topic %s: %w", topic.Name, err)
		}
	}

	for kerr.IsRetriable(err) && ctx.Err() == nil {
		time.Sleep(topicPoll)
		partitions, err = countPartitions(ctx, client, topic.Name)
	}
	if err != nil {
		return 0, fmt.Errorf("look up the topic %s: %w", topic.Name, err)
	}

	if !topic.Compacted {
		return partitions, nil
	}

	return partitions, checkCompacted(ctx, client, topic.Name)
}

func countPartitions(ctx context.Context, client *kgo.Client, topic string) (int32, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}

	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return 0, err
	}
	if len(response.Topics) != 1 {
		return 0, kerr.UnknownTopicOrPartition
	}

	return int32(len(response.Topics[0].Partitions)), kerr.ErrorForCode(response.Topics[0].ErrorCode)
}

// createTopic creates a topic. It also succeeds if another process has just created it.
func createTopic(ctx context.Context, client *kgo.Client, topic Topic) error {
	wanted := kmsg.CreateTopicsRequestTopic{Topic: topic.Name, NumPartitions: topic.Partitions,
		ReplicationFactor: BrokerDefault}
	if topic.Compacted {
		wanted.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: cleanupPolicy, Value: new(compact)}}
	}

	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{wanted}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}

	for _, created := range response.Topics {
		err := kerr.ErrorForCode(created.ErrorCode)
		switch {
		case err == nil || errors.Is(err, kerr.TopicAlreadyExists):
		case created.ErrorMessage != nil:
			return fmt.Errorf("%w (%s)", err, *created.ErrorMessage)
		default:
			return err
		}
	}

	return nil
}

// checkCompacted fails if a topic's cleanup policy is not "compact". It accepts a topic whose settings it cannot read,
// because reading them needs a separate Kafka permission.
func checkCompacted(ctx context.Context, client *kgo.Client, topic string) error {
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic,
		ResourceName: topic, ConfigNames: []string{cleanupPolicy}}}

	response, err := request.RequestWith(ctx, client)
	if err != nil || len(response.Resources) != 1 {
		return nil
	}

	for _, config := range response.Resources[0].Configs {
		if config.Name == cleanupPolicy && config.Value != nil && *config.Value != compact {
			return fmt.Errorf("the topic %s has %s=%s, so its records would expire: set %[2]s=%[4]s", topic,
				cleanupPolicy, *config.Value, compact)
		}
	}

	return nil
}
