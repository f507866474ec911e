package kafka

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// numbered returns n records whose keys count from first, and whose values have the given size.
func numbered(first, n, size int) (records []*kgo.Record) {
	for i := range n {
		records = append(records, &kgo.Record{Key: fmt.Append(nil, first+i), Value: make([]byte, size)})
	}

	return records
}

func write(t *testing.T, w Writer, records []*kgo.Record) {
	t.Helper()

	if err := Write(t.Context(), w, records); err != nil {
		t.Fatal(err)
	}
}

// checkNumbered checks that the topic T has the records from 0 to n-1, once and in order.
func checkNumbered(t *testing.T, flags Flags, n int) {
	t.Helper()

	next := 0
	err := ReadFrom(t.Context(), flags, "T", map[int32]int64{0: 0}, func(r *kgo.Record) error {
		if string(r.Key) != fmt.Sprint(next) {
			return fmt.Errorf("found the record %s", r.Key)
		}
		next++
		return nil
	})
	if err != nil || next != n {
		t.Errorf("after %d of %d records: %v", next, n, err)
	}
}

func TestBatchesFitTheLimit(t *testing.T) {
	t.Parallel()
	for _, limit := range []string{"known", "unreadable", "lowered"} {
		t.Run(limit, func(t *testing.T) {
			t.Parallel()
			cluster, flags := startBrokers(t)
			flags.Compression = "none"
			setLimit := func(w Writer, bytes string) {
				change := []kadm.AlterConfig{{Name: maxMessageBytes, Value: &bytes}}
				if _, err := w.admin.AlterTopicConfigs(t.Context(), change, "T"); err != nil {
					t.Fatal(err)
				}
			}

			creator, _ := open(t, flags, Topic{Name: "T", Partitions: 1})
			if limit != "lowered" {
				setLimit(creator, "8192")
			}
			if limit == "unreadable" {
				cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.DescribeConfigs}, Err: kerr.TopicAuthorizationFailed})
			}

			w, warnings := open(t, flags, Topic{Name: "T"})
			if warned := len(warnings) > 0; warned != (limit == "unreadable") {
				t.Errorf("warned: %v", warned)
			}
			write(t, w, numbered(0, 1000, 100))
			setLimit(w, "8192")
			write(t, w, numbered(1000, 12_000, 100))
			if got := w.producer.Load().limit; limit == "known" && got != 8192 {
				t.Errorf("the batches have up to %d bytes, want the topic's limit", got)
			}

			large := append(numbered(13_000, 1, 9000), numbered(13_001, 1, 100)...)
			if err := Write(t.Context(), w, large); err == nil || !strings.Contains(err.Error(), `"13000"`) ||
				!strings.Contains(err.Error(), "max.message.bytes=8192") {
				t.Errorf("a record above the limit: got %v, want an error that names it and the limit", err)
			}
			setLimit(w, "16384")
			write(t, w, large)
			checkNumbered(t, flags, 13_002)
		})
	}
}

func TestCompression(t *testing.T) {
	t.Parallel()
	_, flags := startBrokers(t)
	for name, want := range map[string]uint8{"none": 0, "gzip": 1, "": 2, "lz4": 3, "ZSTD": 4} {
		flags.Compression = name
		w, _ := open(t, flags, Topic{Name: "T" + name, Partitions: 1})
		write(t, w, numbered(0, 1, 1000))

		got := uint8(99)
		err := ReadFrom(t.Context(), flags, w.Topic, map[int32]int64{0: 0}, func(r *kgo.Record) error {
			got = r.Attrs.CompressionType()
			return nil
		})
		if got != want || err != nil {
			t.Errorf("%q: got the codec %d and %v, want %d", name, got, err, want)
		}
	}
}

func TestStalledWriteNamesTheCause(t *testing.T) {
	t.Parallel()
	for _, cause := range []string{"NOT_ENOUGH_REPLICAS:", "NOT_ENOUGH_REPLICAS_AFTER_APPEND:", "no response"} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			cluster, flags := startBrokers(t)
			w, warnings := open(t, flags, Topic{Name: "T", Partitions: 1})
			write(t, w, numbered(0, 1, 1))

			var repair func()
			if cause == "no response" {
				awake := make(chan struct{})
				repair = func() { close(awake) }
				cluster.ControlKey(kmsg.Produce.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
					cluster.SleepControl(func() { <-awake })
					return nil, nil, false
				})
			} else {
				err := kerr.NotEnoughReplicas
				if strings.Contains(cause, "APPEND") {
					err = kerr.NotEnoughReplicasAfterAppend
				}
				repair = cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: err, Count: -1}).Remove
			}

			done := make(chan error)
			go func() { done <- Write(t.Context(), w, numbered(1, 1, 1)) }()
			if warning := <-warnings; !strings.Contains(warning, cause) || Stall(w) == "" {
				t.Errorf("got the warning %q and the stall %q", warning, Stall(w))
			}

			repair()
			if err := <-done; err != nil || Stall(w) != "" {
				t.Errorf("after the repair: got %v and the stall %q", err, Stall(w))
			}
			checkNumbered(t, flags, 2)
		})
	}
}

func TestLossFailsTheWrite(t *testing.T) {
	t.Parallel()
	cluster, flags := startBrokers(t)
	w, _ := open(t, flags, Topic{Name: "T", Partitions: 1})
	write(t, w, numbered(0, 1, 1))

	cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.OutOfOrderSequenceNumber})
	if err := Write(t.Context(), w, numbered(1, 1, 1)); !errors.Is(err, ErrLost) {
		t.Errorf("after a gap in the sequence: got %v, want ErrLost", err)
	}
	write(t, w, numbered(1, 1, 1))
	checkNumbered(t, flags, 2)

	if err := cluster.DeleteTopic("T"); err != nil {
		t.Fatal(err)
	}
	if err := Write(t.Context(), w, numbered(2, 1, 1)); !errors.Is(err, ErrLost) {
		t.Errorf("writing to a deleted topic: got %v, want ErrLost", err)
	}
	if _, err := Inspect(t.Context(), w); !errors.Is(err, ErrLost) {
		t.Errorf("inspecting a deleted topic: got %v, want ErrLost", err)
	}
}

func TestMissingPermissionIsNamed(t *testing.T) {
	t.Parallel()
	cluster, flags := startBrokers(t)
	w, _ := open(t, flags, Topic{Name: "T", Partitions: 1})

	cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.InitProducerID}, Err: kerr.ClusterAuthorizationFailed, Count: -1})
	if err := Write(t.Context(), w, numbered(0, 1, 1)); err == nil || !strings.Contains(err.Error(), "IDEMPOTENT_WRITE") {
		t.Errorf("got %v, want an error that names the permission", err)
	}
}

func TestMissingTopicPermissionIsNamed(t *testing.T) {
	t.Parallel()
	for key, want := range map[kmsg.Key]string{kmsg.Metadata: "WRITE", kmsg.CreateTopics: "CREATE",
		kmsg.Produce: "WRITE", kmsg.Fetch: "READ"} {
		cluster, flags := startBrokers(t, kfake.NumBrokers(1))
		cluster.Fault(kfake.Fault{Keys: []kmsg.Key{key}, Topic: "T", Err: kerr.TopicAuthorizationFailed, Count: -1})

		w, err := OpenWriter(t.Context(), flags, Topic{Name: "T", Partitions: 1}, func(string) {})
		if err == nil {
			err = Write(t.Context(), w, numbered(0, 1, 1))
		}
		if err == nil {
			err = ReadFrom(t.Context(), flags, "T", map[int32]int64{0: 0}, func(*kgo.Record) error { return nil })
		}
		Close(w)
		if err == nil || !strings.Contains(err.Error(), "permission "+want) {
			t.Errorf("%s: got %v, want the permission %s", key.Name(), err, want)
		}
	}
}

// A broker acknowledges the write that exceeds a quota, and the next one waits.
func TestThrottlingIsNamed(t *testing.T) {
	t.Parallel()
	cluster, flags := startBrokers(t, kfake.NumBrokers(1))
	w, _ := open(t, flags, Topic{Name: "T", Partitions: 1})
	cluster.ControlKey(kmsg.Produce.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		response := request.ResponseKind().(*kmsg.ProduceResponse)
		response.ThrottleMillis = 600_000
		response.Topics = []kmsg.ProduceResponseTopic{{Topic: "T", TopicID: request.(*kmsg.ProduceRequest).Topics[0].TopicID,
			Partitions: []kmsg.ProduceResponseTopicPartition{{}}}}
		return response, nil, true
	})
	write(t, w, numbered(0, 1, 1))

	defer watchWrite(w)()
	w.watch.began.Store(new(time.Now().Add(-stallAfter)))
	if got := Stall(w); !strings.Contains(got, "quota") {
		t.Errorf("got %q, want the quota as the cause", got)
	}
}
