package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// describe returns the replication factor and the explicit settings of the topic T.
func describe(cluster *kfake.Cluster) string {
	info := cluster.TopicInfo("T")
	var configs []string
	for name, value := range info.Configs {
		configs = append(configs, name+"="+*value)
	}
	slices.Sort(configs)

	return fmt.Sprint(info.NumReplicas, " ", strings.Join(configs, " "))
}

func TestCreatedTopicsAreSafe(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		brokers int
		flags   Flags
		topic   Topic
		want    string
	}{
		{1, Flags{}, Topic{}, "1 cleanup.policy=delete min.insync.replicas=1 retention.bytes=-1 retention.ms=-1"},
		{2, Flags{}, Topic{Retention: time.Hour},
			"2 cleanup.policy=delete min.insync.replicas=1 retention.bytes=-1 retention.ms=3600000"},
		{5, Flags{}, Topic{Compacted: true}, "3 cleanup.policy=compact max.compaction.lag.ms=86400000 min.insync.replicas=2"},
		{5, Flags{Replicas: 4, MinInSync: 3, CompactionLag: time.Minute}, Topic{Compacted: true},
			"4 cleanup.policy=compact max.compaction.lag.ms=60000 min.insync.replicas=3"},
	} {
		cluster, flags := startBrokers(t, kfake.NumBrokers(c.brokers))
		c.flags.Brokers = flags.Brokers
		c.topic.Name, c.topic.Partitions = "T", 1

		_, warnings := open(t, c.flags, c.topic)
		if got, want := describe(cluster), c.want+" unclean.leader.election.enable=false"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if len(warnings) > 0 {
			t.Errorf("%s: got the warning %q", c.want, <-warnings)
		}
	}
}

func TestRejectedSettingsAreLeftOut(t *testing.T) {
	t.Parallel()
	for want, rejects := range map[string]func(kmsg.CreateTopicsRequestTopic) bool{
		"3 cleanup.policy=compact min.insync.replicas=2 unclean.leader.election.enable=false": func(
			topic kmsg.CreateTopicsRequestTopic) bool {
			return slices.ContainsFunc(topic.Configs, func(c kmsg.CreateTopicsRequestTopicConfig) bool {
				return c.Name == compactionLag
			})
		},
		"3 cleanup.policy=compact max.compaction.lag.ms=86400000 unclean.leader.election.enable=false": func(
			topic kmsg.CreateTopicsRequestTopic) bool {
			return topic.ReplicationFactor != BrokerDefault
		},
	} {
		cluster, flags := startBrokers(t)
		cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.CreateTopics}, Err: kerr.InvalidConfig, Count: -1,
			When: func(r kmsg.Request) bool { return rejects(r.(*kmsg.CreateTopicsRequest).Topics[0]) }})

		open(t, flags, Topic{Name: "T", Partitions: 1, Compacted: true})
		if got := describe(cluster); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestUnsafeSettingsAreReported(t *testing.T) {
	t.Parallel()
	cluster, flags := startBrokers(t)
	for i, setting := range []string{"min.insync.replicas=1", "min.insync.replicas=4", "retention.ms=604800000",
		"retention.bytes=1000000", "unclean.leader.election.enable=true", "cleanup.policy=compact",
		"max.compaction.lag.ms=9223372036854775807"} {
		name, value, _ := strings.Cut(setting, "=")
		topic := Topic{Name: fmt.Sprint("T", i), Compacted: name == compactionLag}
		configs := chooseSettings(flags, topic, 3).configs
		configs[name] = value
		if err := cluster.CreateTopic(topic.Name, 1, configs); err != nil {
			t.Fatal(err)
		}

		if _, warnings := open(t, flags, topic); len(warnings) != 1 || !strings.Contains(<-warnings, setting) {
			t.Errorf("want exactly one warning, about %s", setting)
		}
	}

	flags.Replicas = 1
	open(t, flags, Topic{Name: "Single", Partitions: 1})
	flags.Replicas = 0
	if _, warnings := open(t, flags, Topic{Name: "Single"}); len(warnings) != 1 ||
		!strings.Contains(<-warnings, "replication factor of 1") {
		t.Error("want exactly one warning, about the replication factor")
	}
}

func TestImpossibleSettingsAreRejected(t *testing.T) {
	t.Parallel()
	_, brokers := startBrokers(t, kfake.NumBrokers(1))
	for want, flags := range map[string]Flags{
		"--kafka-compression":        {Compression: "zip"},
		"--kafka-replicas":           {Replicas: -1},
		"--kafka-compaction-lag":     {CompactionLag: -time.Hour},
		"number of replicas, 2":      {Replicas: 2, MinInSync: 3},
		"number of brokers is 1":     {MinInSync: 2},
		"INVALID_REPLICATION_FACTOR": {Replicas: 2},
	} {
		flags.Brokers = brokers.Brokers
		_, err := OpenWriter(t.Context(), flags, Topic{Name: "T", Partitions: 1}, func(string) {})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestBrokersThatAreDownGetReplicas(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ brokers, down, minInSync int }{{3, 1, 2}, {3, 2, 2}, {2, 1, 1}} {
		cluster, flags := startBrokers(t, kfake.NumBrokers(c.brokers))
		listBrokers(cluster, cluster.ListenAddrs()[c.down:]...)

		open(t, flags, Topic{Name: "T", Partitions: 1})
		want := fmt.Sprint(c.brokers, " cleanup.policy=delete min.insync.replicas=", c.minInSync)
		if got := describe(cluster); !strings.HasPrefix(got, want) {
			t.Errorf("%+v: got %s, want %s", c, got, want)
		}
	}
}

func TestTooFewBrokersForAWriteAreReported(t *testing.T) {
	t.Parallel()
	for down, want := range map[int]bool{1: false, 2: true} {
		cluster, flags := startBrokers(t)
		listBrokers(cluster, cluster.ListenAddrs()[down:]...)

		_, warnings := open(t, flags, Topic{Name: "T", Partitions: 1})
		if got := len(warnings) > 0 && strings.Contains(<-warnings, "--kafka-replicas 1"); got != want {
			t.Errorf("%d of 3 brokers down: got advice: %v, want %v", down, got, want)
		}
	}
}

func TestNewTopicThatABrokerDoesNotKnowIsNoWarning(t *testing.T) {
	t.Parallel()
	cluster, flags := startBrokers(t)
	cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.DescribeConfigs}, Err: kerr.UnknownTopicOrPartition, Count: -1})

	if _, warnings := open(t, flags, Topic{Name: "T", Partitions: 1}); len(warnings) > 0 {
		t.Errorf("got the warning %q", <-warnings)
	}
}

func TestCreationIsRepeatedAfterAClosedConnection(t *testing.T) {
	t.Parallel()
	cluster, flags := startBrokers(t)
	left := 5 // more than franz-go repeats by itself; kfake calls one control function at a time
	cluster.ControlKey(kmsg.CreateTopics.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		left--
		return nil, errors.New("closed"), left >= 0
	})

	if w, _ := open(t, flags, Topic{Name: "T", Partitions: 1}); !w.Created {
		t.Error("the topic was not created")
	}
}

func TestUnansweredLookupMeansUnreachable(t *testing.T) {
	t.Parallel()
	cluster, flags := startBrokers(t)
	cluster.ControlKey(kmsg.Metadata.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		return nil, errors.New("closed"), len(request.(*kmsg.MetadataRequest).Topics) > 0
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()

	if _, err := OpenWriter(ctx, flags, Topic{Name: "T"}, func(string) {}); !errors.Is(err, ErrUnreachable) {
		t.Errorf("got %v, want ErrUnreachable", err)
	}
}
