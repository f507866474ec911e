package kafka

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// closeAt makes the brokers close each connection that sends a certain kind of request.
func closeAt(cluster *kfake.Cluster, key kmsg.Key) {
	cluster.ControlKey(key.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		return nil, errors.New("closed"), true
	})
}

// Broker 0 is down, and broker 1 closes connections. The metadata names broker 1 as the controller until it has been
// asked, and then broker 2.
func TestCreationLeavesAControllerThatClosesConnections(t *testing.T) {
	t.Parallel()
	cluster, flags := startBrokers(t)
	controller, created := int32(1), false // kfake calls one control function at a time
	cluster.ControlKey(kmsg.CreateTopics.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		controller = 2
		closes := cluster.CurrentNode() == 1
		created = created || !closes && !request.(*kmsg.CreateTopicsRequest).ValidateOnly
		return nil, errors.New("closed"), closes
	})
	addresses := cluster.ListenAddrs()
	cluster.ControlKey(kmsg.Metadata.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		response := request.ResponseKind().(*kmsg.MetadataResponse)
		response.ControllerID = controller
		for _, id := range []int32{1, 2} {
			response.Brokers = append(response.Brokers, kmsg.MetadataResponseBroker{NodeID: id, Host: "127.0.0.1",
				Port: int32(netip.MustParseAddrPort(addresses[id]).Port())})
		}
		for _, topic := range request.(*kmsg.MetadataRequest).Topics {
			response.Topics = append(response.Topics,
				kmsg.MetadataResponseTopic{Topic: topic.Topic, ErrorCode: kerr.UnknownTopicOrPartition.Code})
		}
		return response, nil, !created
	})

	if w, _ := open(t, flags, Topic{Name: "T", Partitions: 1}); w.Replicas != 3 {
		t.Errorf("got %d replicas, want 3", w.Replicas)
	}
}

func TestCreationThatTimesOutMeansUnreachable(t *testing.T) {
	t.Parallel()
	for code, want := range map[*kerr.Error]bool{kerr.RequestTimedOut: true, kerr.TopicAuthorizationFailed: false} {
		cluster, flags := startBrokers(t)
		cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.CreateTopics}, Err: code, Count: -1})

		_, err := OpenWriter(t.Context(), flags, Topic{Name: "T", Partitions: 1}, func(string) {})
		if !errors.Is(err, code) || errors.Is(err, ErrUnreachable) != want {
			t.Errorf("got %v, want %s, as ErrUnreachable: %t", err, code.Message, want)
		}
	}
}

func TestUnansweredReadMeansUnreachable(t *testing.T) {
	t.Parallel()
	for _, key := range []kmsg.Key{kmsg.ListOffsets, kmsg.Fetch} {
		cluster, flags := startBrokers(t, kfake.NumBrokers(1))
		w, _ := open(t, flags, Topic{Name: "T", Partitions: 1})
		if err := Write(t.Context(), w, numbered(0, 1, 1)); err != nil {
			t.Fatal(err)
		}
		closeAt(cluster, key)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		err := ReadFrom(ctx, flags, "T", map[int32]int64{0: 0}, func(*kgo.Record) error { return nil })
		cancel()
		if !errors.Is(err, ErrUnreachable) {
			t.Errorf("%s: got %v, want ErrUnreachable", key.Name(), err)
		}
	}
}

func TestOnlyARefusalOfTheSettingsNamesThePermission(t *testing.T) {
	t.Parallel()
	for _, refuses := range []bool{true, false} {
		cluster, flags := startBrokers(t, kfake.NumBrokers(1))
		if refuses {
			cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.DescribeConfigs}, Err: kerr.TopicAuthorizationFailed,
				Count: -1})
		} else {
			closeAt(cluster, kmsg.DescribeConfigs)
		}

		_, warnings := open(t, flags, Topic{Name: "T", Partitions: 1})
		if len(warnings) != 1 {
			t.Fatalf("got %d warnings, want 1", len(warnings))
		}
		if warning := <-warnings; strings.Contains(warning, "permission DESCRIBE_CONFIGS") != refuses {
			t.Errorf("got %q, want the permission named: %t", warning, refuses)
		}
	}
}
