package kafka

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// The names of topic settings.
const (
	cleanupPolicy   = "cleanup.policy"
	minInSync       = "min.insync.replicas"
	uncleanElection = "unclean.leader.election.enable"
	retentionTime   = "retention.ms"
	retentionBytes  = "retention.bytes"
	compactionLag   = "max.compaction.lag.ms"
	maxMessageBytes = "max.message.bytes"
)

const (
	compact   = "compact"
	unlimited = "-1"

	maxReplicas          = 3
	defaultCompactionLag = 24 * time.Hour
)

// settings are what a topic should have.
type settings struct {
	replicas, minInSync int16
	configs             map[string]string
}

// chooseSettings returns the settings for a topic in a cluster with the given number of brokers. By default, writing
// continues while one broker is down.
func chooseSettings(flags Flags, topic Topic, brokers int) settings {
	s := settings{replicas: cmp.Or(flags.Replicas, int16(min(brokers, maxReplicas))), minInSync: 1}
	if s.replicas >= maxReplicas {
		s.minInSync = 2
	}
	s.minInSync = cmp.Or(flags.MinInSync, s.minInSync)
	s.configs = map[string]string{minInSync: fmt.Sprint(s.minInSync), uncleanElection: "false"}

	if topic.Compacted {
		lag := cmp.Or(flags.CompactionLag, defaultCompactionLag)
		s.configs[cleanupPolicy], s.configs[compactionLag] = compact, fmt.Sprint(lag.Milliseconds())
		return s
	}

	s.configs[cleanupPolicy] = "delete"
	s.configs[retentionTime], s.configs[retentionBytes] = unlimited, unlimited
	if topic.Retention > 0 {
		s.configs[retentionTime] = fmt.Sprint(topic.Retention.Milliseconds())
	}

	return s
}

// readConfigs returns a topic's settings by name.
func readConfigs(ctx context.Context, admin *kadm.Client, topic string) (map[string]string, error) {
	described, err := admin.DescribeTopicConfigs(ctx, topic)
	if err != nil {
		return nil, err
	}

	resource, err := described.On(topic, nil)
	configs := map[string]string{}
	for _, config := range resource.Configs {
		if config.Value != nil {
			configs[config.Key] = *config.Value
		}
	}

	return configs, cmp.Or(err, resource.Err)
}

// findRisks describes each way in which a topic is less safe than wanted. It ignores settings that the brokers do not
// have.
func findRisks(wanted settings, topic kadm.TopicDetail, configs map[string]string) (risks []string) {
	replicas := topic.Partitions.NumReplicas()
	if replicas < int(wanted.replicas) {
		risks = append(risks, fmt.Sprintf("a replication factor of %d, so a broker's failure can lose records; "+
			"raise it to %d", replicas, wanted.replicas))
	}

	for _, name := range slices.Sorted(maps.Keys(configs)) {
		value, advice := configs[name], wanted.configs[name]
		found, _ := strconv.ParseInt(value, 10, 64)
		goal, _ := strconv.ParseInt(advice, 10, 64)

		var risk string
		switch {
		case name == minInSync && found > int64(replicas):
			risk = fmt.Sprintf("Kafka may reject every record, because the replication factor is %d", replicas)
			advice = fmt.Sprint(min(goal, int64(replicas)))
		case advice == "" || value == advice:
		case name == minInSync && found < goal && goal <= int64(replicas):
			risk = "Kafka may acknowledge records that too few brokers have"
		case name == uncleanElection:
			risk = "a broker that lacks records can become the leader"
		case name == cleanupPolicy:
			risk = "Kafka may remove all but the last record of each key"
		case name == compactionLag && found > goal:
			risk = "replaced and deleted records may stay for longer than --kafka-compaction-lag"
		case (name == retentionTime || name == retentionBytes) && found >= 0 && (goal < 0 || found < goal):
			risk = "records may expire before a consumer has read them"
		}

		if risk != "" {
			risks = append(risks, fmt.Sprintf("%s=%s, so %s; set it to %s", name, value, risk, advice))
		}
	}

	return risks
}
