package kafka

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

// startBrokers starts an imitation of Kafka on loopback.
func startBrokers(t *testing.T, options ...kfake.Opt) (*kfake.Cluster, Flags) {
	t.Helper()

	cluster, err := kfake.NewCluster(options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)

	return cluster, Flags{Brokers: strings.Join(cluster.ListenAddrs(), ", ")}
}

func connect(t *testing.T, flags Flags) *kgo.Client {
	t.Helper()

	client, err := Connect(t.Context(), flags)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)

	return client
}

func TestCompactedTopicIsCreatedAndReadToItsEnd(t *testing.T) {
	cluster, flags := startBrokers(t)
	client := connect(t, flags)
	for _, asked := range []int32{1, 5} {
		if got, err := EnsureTopic(t.Context(), client, Topic{"Users", asked, true}); got != 1 || err != nil {
			t.Fatalf("asking for %d partitions: got %d, %v; want the 1 of the first call", asked, got, err)
		}
	}

	read := func() (got []string) {
		err := ReadToEnd(t.Context(), flags, "Users", 0, func(r *kgo.Record) error {
			got = append(got, string(r.Key)+"="+string(r.Value))
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	if got := read(); got != nil {
		t.Fatalf("a new topic has %v", got)
	}

	for _, pair := range []string{"a=1", "b=2", "a=3", "c=4"} {
		record := &kgo.Record{Topic: "Users", Key: []byte(pair[:1]), Value: []byte(pair[2:])}
		if err := client.ProduceSync(t.Context(), record).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	cluster.Compact()

	if got, want := read(), []string{"b=2", "a=3", "c=4"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestTopicThatExpiresRecordsIsRejected(t *testing.T) {
	_, flags := startBrokers(t, kfake.SeedTopics(1, "Users"))

	_, err := EnsureTopic(t.Context(), connect(t, flags), Topic{"Users", 1, true})
	if err == nil || !strings.Contains(err.Error(), "set cleanup.policy=compact") {
		t.Errorf("got %v, want advice to compact the topic", err)
	}
}
