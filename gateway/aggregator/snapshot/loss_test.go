package snapshot

import (
	"encoding/hex"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tandem/gateway/aggregator/fold"
	"tandem/gateway/gatewaytest"
	"tandem/internal/kafka"
)

// brokers is an imitation of Kafka, for the topic Users.
type brokers struct {
	*kfake.Cluster
	t     *testing.T
	flags kafka.Flags
}

func startBrokers(t *testing.T, options ...kfake.Opt) brokers {
	cluster, err := kfake.NewCluster(append(options, kfake.NumBrokers(1))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)

	return brokers{cluster, t, kafka.Flags{Brokers: cluster.ListenAddrs()[0]}}
}

func (b brokers) open() Store {
	b.t.Helper()
	store, err := OpenTopic(b.t.Context(), b.flags, "Users", first, quiet)
	if err != nil {
		b.t.Fatal(err)
	}

	return store
}

// write stores records that are given as key=value.
func (b brokers) write(pairs ...string) {
	b.t.Helper()
	w, err := kafka.OpenWriter(b.t.Context(), b.flags, kafka.Topic{Name: "Users", Partitions: 1, Compacted: true},
		func(string) {})
	if err != nil {
		b.t.Fatal(err)
	}
	defer kafka.Close(w)

	var records []*kgo.Record
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		records = append(records, kgo.KeyStringRecord(key, value))
	}
	if err := kafka.Write(b.t.Context(), w, records); err != nil {
		b.t.Fatal(err)
	}
}

// withAll returns a snapshot whose changed users are also all users.
func withAll(s *fold.Snapshot) *fold.Snapshot {
	s.All = fold.Users{}
	for key, user := range s.Changed {
		fold.Put(s.All, key, user)
	}

	return s
}

func TestReleasedSnapshotsLoadAndGetDigests(t *testing.T) {
	t.Parallel()
	// Two snapshots, as 9d73a358 wrote them.
	file, _ := hex.DecodeString("00000025c02c42379301929500a1610203a32231229500a1620203a322312295a36f6e6518920002a274" +
		"31910600000018893cd0f99301919500a1620000a095a36f6e6518920002a274329106")
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, FileName), file, 0o600); err != nil {
		t.Fatal(err)
	}

	b := startBrokers(t)
	b.write(`a={"shard":0,"epoch":2,"lsn":3,"user":"1"}`, `position/0/2={"incarnation":"one","shards":24,"token":"t2"}`)

	for name, open := range map[string]func() Store{"file": func() Store { return openFile(t, dir, first) }, "topic": b.open} {
		if store := open(); contents(store) != "t2[a=1]" || store.Digests != nil {
			t.Errorf("%s: got %v at %+v with the digests %v", name, store.Users, store.Position, store.Digests)
		}

		// The digests of an empty partition must not be mistaken for absent ones.
		for _, want := range []fold.Digests{{}, {0: {Users: 2, Sum: 1<<64 - 1}, 22: {Users: 1, Sum: 5}}} {
			store, next := open(), changes(first, "t3", "c=3")
			next.Digests = want
			save(t, store, next)
			contents(store)

			if store = open(); contents(store) != "t3[a=1 c=3]" || store.Digests == nil || !maps.Equal(store.Digests, want) {
				t.Errorf("%s: got %v with the digests %#v, want %v", name, store.Users, store.Digests, want)
			}
		}
	}
}

func TestTopicIsWrittenAgainAfterALoss(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(brokers) error{
		"reported": func(b brokers) error {
			b.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.OutOfOrderSequenceNumber})
			return nil
		},
		"only the offsets go back": func(b brokers) error {
			b.ControlKey(kmsg.Produce.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
				topic, response := r.(*kmsg.ProduceRequest).Topics[0], r.ResponseKind().(*kmsg.ProduceResponse)
				response.Topics = []kmsg.ProduceResponseTopic{{Topic: topic.Topic, TopicID: topic.TopicID,
					Partitions: []kmsg.ProduceResponseTopicPartition{{BaseOffset: 1}}}}
				return response, nil, true
			})
			return nil
		},
		"deleted": func(b brokers) error { return b.DeleteTopic("Users") },
		"recreated": func(b brokers) error {
			return errors.Join(b.DeleteTopic("Users"), b.CreateTopic("Users", 1, map[string]string{"cleanup.policy": "compact"}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := startBrokers(t)
			store := b.open()
			save(t, store, changes(first, "t1", "a=1", "b=1"))
			if err := lose(b); err != nil {
				t.Fatal(err)
			}

			store.Snapshots <- changes(first, "t2", "c=2")
			if result := <-store.Results; !errors.Is(result.Err, kafka.ErrLost) || !result.WantsAll {
				t.Fatalf("got %+v, want a loss and a request for all users", result)
			}

			// The deletion of b is not among the changes, as if it had been lost.
			for result := (Result{WantsAll: true}); result.WantsAll; result = <-store.Results {
				store.Snapshots <- withAll(changes(first, "t3", "a=1", "c=2"))
			}
			save(t, store, changes(first, "t4", "d=4"))
			contents(store)

			if got := contents(b.open()); got != "t4[a=1 c=2 d=4]" {
				t.Errorf("got %s", got)
			}
		})
	}
}

func TestRepairLeavesAnotherClustersTopicAlone(t *testing.T) {
	t.Parallel()
	b := startBrokers(t)
	store := b.open()
	defer contents(store)
	b.write(`position/1/2={"incarnation":"two","shards":24,"token":"u1"}`)

	store.Snapshots <- withAll(changes(first, "t1", "a=1"))
	if result := <-store.Results; result.Err == nil || !strings.Contains(result.Err.Error(), "cluster two") || !result.WantsAll {
		t.Errorf("got %+v, want an error that names the other cluster", result)
	}
	if got := contents(b.open()); got != "[]" {
		t.Errorf("the topic has %s", got)
	}
}

func TestPipedPasswordServesEveryConnection(t *testing.T) {
	t.Parallel()
	b := startBrokers(t, kfake.EnableSASL(), kfake.Superuser("PLAIN", "ada", "s3cret"))
	b.flags.SASL, b.flags.User, b.flags.PasswordFile = "plain", "ada", gatewaytest.Pipe(t, "s3cret")

	store, err := OpenTopic(t.Context(), b.flags, "Users", first, quiet) // connects once to write, and once to read
	if err != nil {
		t.Fatal(err)
	}
	close(store.Snapshots)
	<-store.Results
}
