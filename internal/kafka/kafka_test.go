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

// open opens a writer, and returns it with a channel of its warnings.
func open(t *testing.T, flags Flags, topic Topic) (Writer, chan string) {
	t.Helper()

	warnings := make(chan string, 100)
	w, err := OpenWriter(t.Context(), flags, topic, func(text string) { warnings <- text })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { Close(w) })

	return w, warnings
}

func TestCompactedTopicIsCreatedAndReadToItsEnd(t *testing.T) {
	t.Parallel()
	cluster, flags := startBrokers(t)
	first, _ := open(t, flags, Topic{Name: "Users", Partitions: 1, Compacted: true})
	w, _ := open(t, flags, Topic{Name: "Users", Partitions: 5, Compacted: true})
	if !first.Created || w.Created || w.Partitions != 1 {
		t.Fatalf("got %+v and %+v, want the first to create the only partition", first, w)
	}

	read := func() (got []string) {
		err := ReadFrom(t.Context(), flags, "Users", map[int32]int64{0: 0}, func(r *kgo.Record) error {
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
		record := &kgo.Record{Key: []byte(pair[:1]), Value: []byte(pair[2:])}
		if err := Write(t.Context(), w, []*kgo.Record{record}); err != nil {
			t.Fatal(err)
		}
	}
	cluster.Compact()

	if got, want := read(), []string{"b=2", "a=3", "c=4"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestTopicThatExpiresRecordsIsRejected(t *testing.T) {
	t.Parallel()
	_, flags := startBrokers(t, kfake.SeedTopics(1, "Users"))

	_, err := OpenWriter(t.Context(), flags, Topic{Name: "Users", Partitions: 1, Compacted: true}, func(string) {})
	if err == nil || !strings.Contains(err.Error(), "set cleanup.policy=compact") {
		t.Errorf("got %v, want advice to compact the topic", err)
	}
}
