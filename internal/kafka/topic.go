package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// BrokerDefault, used as the number of partitions or replicas, leaves the choice to the broker.
const BrokerDefault = -1

// topicPoll is the pause between attempts while waiting for the brokers to know a new topic or a partition's leader.
const topicPoll = 100 * time.Millisecond

// Topic describes a topic to create.
type Topic struct {
	Name       string
	Partitions int32 // number of partitions, or BrokerDefault
	Compacted  bool
	Retention  time.Duration // how long a topic that is not compacted keeps its records; 0 for no limit
	Existed    bool          // the caller has used it before, so it is worth waiting for if it may not be created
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

// awaitTopic returns a topic's metadata. It waits while the topic has no leaders, and if the topic is new, also while
// the brokers do not know it.
func awaitTopic(ctx context.Context, admin *kadm.Client, name string, isNew bool) (kadm.Metadata, error) {
	for {
		metadata, err := admin.Metadata(ctx, name)
		err = cmp.Or(err, metadata.Topics[name].Err)

		isMissing := IsUnknownTopic(err) && !isNew
		if err == nil || !IsTemporary(err) || isMissing || ctx.Err() != nil {
			return metadata, err
		}
		time.Sleep(topicPoll)
	}
}

// IsUnknownTopic reports whether a broker did not know a topic. That proves no deletion: a broker that has just started
// says the same until it has the cluster's metadata.
func IsUnknownTopic(err error) bool { return errors.Is(err, kerr.UnknownTopicOrPartition) }

// confirmDeletion turns an error about an unknown topic into ErrLost if the controller does not know the topic either.
// A dry run of creating the topic reaches the controller, which checks the name before the settings.
func confirmDeletion(ctx context.Context, admin *kadm.Client, topic string, cause error) error {
	if !IsUnknownTopic(cause) {
		return cause
	}

	results, _ := admin.ValidateCreateTopics(ctx, 1, BrokerDefault, nil, topic) // a failure leaves no result
	result, found := results[topic]
	code, _ := errors.AsType[*kerr.Error](result.Err)
	if found && (result.Err == nil || slices.Contains(rejections, code)) {
		return fmt.Errorf("%w: the topic %s does not exist", ErrLost, topic)
	}

	return cause
}

// countBrokers returns how many brokers a new topic can use, given the number that metadata lists. That omits brokers
// that are down, although a KRaft controller places replicas on them. If a request fails, it returns listed with the
// error.
func countBrokers(ctx context.Context, admin *kadm.Client, topic string, listed int) (int, error) {
	for brokers := maxReplicas; brokers > listed; brokers-- {
		results, err := admin.ValidateCreateTopics(ctx, 1, int16(brokers), nil, topic)
		if err != nil {
			return listed, err
		}
		if result, found := results[topic]; found && result.Err == nil {
			return brokers, nil
		}
	}

	return listed, nil
}

// createTopic creates a topic, without those of the wanted settings that the brokers reject. It also succeeds if
// another process has just created the topic.
func createTopic(ctx context.Context, admin *kadm.Client, topic Topic, wanted settings, flags Flags) error {
	if wanted.minInSync > wanted.replicas {
		return fmt.Errorf("--kafka-min-insync-replicas is %d, but the number of brokers is %d", wanted.minInSync,
			wanted.replicas)
	}

	configs := map[string]*string{}
	for name, value := range wanted.configs {
		configs[name] = &value
	}
	created, err := admin.CreateTopic(ctx, topic.Partitions, wanted.replicas, configs, topic.Name)

	// Brokers name a rejected setting only in free text, if at all, so each setting is validated separately.
	if isRejection(err) {
		rejects := func(name string) bool {
			trial := map[string]*string{cleanupPolicy: configs[cleanupPolicy], name: configs[name]}
			results, _ := admin.ValidateCreateTopics(ctx, topic.Partitions, wanted.replicas, trial, topic.Name)
			return isRejection(results[topic.Name].Err)
		}

		// A hosted service may insist on its own replication factor, which may be too low for our min.insync.replicas.
		if flags.Replicas == 0 && rejects(cleanupPolicy) {
			wanted.replicas = BrokerDefault
			if flags.MinInSync == 0 {
				delete(configs, minInSync)
			}
		}
		maps.DeleteFunc(configs, func(name string, _ *string) bool { return name != cleanupPolicy && rejects(name) })
		created, err = admin.CreateTopic(ctx, topic.Partitions, wanted.replicas, configs, topic.Name)
	}

	switch {
	case err == nil || errors.Is(err, kerr.TopicAlreadyExists):
		return nil
	case topic.Existed && errors.Is(err, kerr.TopicAuthorizationFailed):
		return fmt.Errorf("not permitted, after %w", kerr.UnknownTopicOrPartition)
	case created.ErrMessage != "":
		return fmt.Errorf("%w (%s)", err, created.ErrMessage)
	}

	return err
}

// rejections are the errors with which brokers refuse to create a topic because of its settings.
var rejections = []*kerr.Error{kerr.InvalidConfig, kerr.PolicyViolation, kerr.InvalidRequest,
	kerr.InvalidReplicationFactor}

func isRejection(err error) bool {
	code, _ := errors.AsType[*kerr.Error](err)

	return slices.Contains(rejections, code)
}
