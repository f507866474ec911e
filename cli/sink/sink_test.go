package sink

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tandem/client/httpapi"
	"tandem/gateway/gatewaytest"
	"tandem/internal/kafka"
)

func TestCutFeedAndRestartRepeatNothing(t *testing.T) {
	t.Parallel()
	feed := updates(100)
	feed.released.Store(60) // the feed pauses four lines after a checkpoint
	feed.cutAt.Store(27)
	_, brokers := startFake(t)
	r := newRig(t, feed, brokers)
	r.config.StopGrace = time.Minute

	stop := r.start()
	r.awaitPosition(56)
	stop()

	feed.released.Store(int64(len(feed.lines)))
	r.start()
	r.awaitPosition(len(feed.lines))

	if repeats := checkUpdates(t, feed, r.events()); repeats != 0 {
		t.Errorf("got %d repeats, want none", repeats)
	}
}

// dropProduces makes the brokers close the connection on every produce request while down is set. It returns the number
// of requests dropped so far.
func dropProduces(cluster *kfake.Cluster, down *atomic.Bool) *atomic.Int64 {
	dropped := &atomic.Int64{}
	cluster.ControlKey(kmsg.Produce.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		if !down.Load() {
			return nil, nil, false
		}
		dropped.Add(1)
		return nil, errors.New("down"), true
	})

	return dropped
}

// The sink crashes twice: first after Kafka has stored events but not their position, and then while Kafka accepts no
// records.
func TestCrashesRepeatEventsButLoseNone(t *testing.T) {
	t.Parallel()
	feed := updates(100)
	feed.released.Store(34)
	cluster, brokers := startFake(t)
	var down atomic.Bool
	dropped := dropProduces(cluster, &down)
	r := newRig(t, feed, brokers)

	r.config.SaveEvery = time.Hour
	crash := r.start()
	r.awaitPosition(1)
	r.await("30 events", func() bool { return len(r.events()) == 30 })
	down.Store(true)
	crash()

	r.config.SaveEvery = 0
	feed.released.Store(int64(len(feed.lines)))
	before := dropped.Load()
	crash = r.start()
	r.await("attempts to publish", func() bool { return dropped.Load() > before+3 })
	crash()
	if got := r.position(); got != 1 {
		t.Fatalf("the position is %d, although Kafka acknowledged nothing", got)
	}

	down.Store(false)
	r.start()
	r.awaitPosition(len(feed.lines))
	if repeats := checkUpdates(t, feed, r.events()); repeats < 30 {
		t.Errorf("got %d repeats, want at least the 30 events without a position", repeats)
	}
}

func TestBrokerOutageIsWaitedOut(t *testing.T) {
	t.Parallel()
	feed := updates(100)
	feed.released.Store(34)
	cluster, brokers := startFake(t)
	var down atomic.Bool
	dropped := dropProduces(cluster, &down)
	r := newRig(t, feed, brokers)

	r.start()
	r.awaitPosition(34)

	down.Store(true)
	feed.released.Store(int64(len(feed.lines)))
	r.await("attempts to publish", func() bool { return dropped.Load() > 3 })
	cluster.ShufflePartitionLeaders()
	down.Store(false)

	r.awaitPosition(len(feed.lines))
	if repeats := checkUpdates(t, feed, r.events()); repeats != 0 {
		t.Errorf("got %d repeats, want none", repeats)
	}
}

// refuseLogins starts a broker that refuses every password while refusing is set, and returns a rig that logs in to it.
func refuseLogins(t *testing.T, feed *script, refusing *atomic.Bool) (*kfake.Cluster, rig) {
	cluster, brokers := startFake(t, kfake.NumBrokers(1), kfake.EnableSASL(), kfake.Superuser("PLAIN", "ada", "s3cret"))
	cluster.ControlKey(kmsg.SASLAuthenticate.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		response := request.ResponseKind().(*kmsg.SASLAuthenticateResponse)
		response.ErrorCode = kerr.SaslAuthenticationFailed.Code
		return response, nil, refusing.Load()
	})

	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte("s3cret"), 0o600); err != nil {
		t.Fatal(err)
	}
	r := newRig(t, feed, brokers)
	r.config.Kafka.SASL, r.config.Kafka.User, r.config.Kafka.PasswordFile = "plain", "ada", password

	return cluster, r
}

func TestPasswordRotationIsWaitedOut(t *testing.T) {
	t.Parallel()
	feed := updates(100)
	feed.released.Store(34)
	var refusing atomic.Bool
	cluster, r := refuseLogins(t, feed, &refusing)
	r.start()
	r.awaitPosition(34)

	// This error ends the session, so the sink must log in again.
	cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.UnknownProducerID, Count: 1})
	refusing.Store(true)
	feed.released.Store(int64(len(feed.lines)))
	r.awaitLog("and the password; retrying")
	refusing.Store(false)

	r.awaitPosition(len(feed.lines))
	checkUpdates(t, feed, r.events())
}

func TestWrongPasswordAtTheStartStopsTheSink(t *testing.T) {
	t.Parallel()
	var refusing atomic.Bool
	refusing.Store(true)

	_, r := refuseLogins(t, updates(0), &refusing)
	wait := r.startToFail()
	if err := wait(); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Errorf("got %v, want Kafka's refusal", err)
	}
}

func TestRejectedRecordStopsTheSinkBeforeItsPosition(t *testing.T) {
	t.Parallel()
	feed := updates(10)
	// Drop the first checkpoint, so that the first produce request has events, not a position.
	feed.lines = feed.lines[1:]
	feed.released.Add(-1)
	cluster, brokers := startFake(t)
	cluster.ControlKey(kmsg.Produce.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		response := request.ResponseKind().(*kmsg.ProduceResponse)
		for _, topic := range request.(*kmsg.ProduceRequest).Topics {
			rejected := kmsg.ProduceResponseTopic{Topic: topic.Topic, TopicID: topic.TopicID}
			for _, p := range topic.Partitions {
				rejected.Partitions = append(rejected.Partitions,
					kmsg.ProduceResponseTopicPartition{Partition: p.Partition, ErrorCode: kerr.MessageTooLarge.Code})
			}
			response.Topics = append(response.Topics, rejected)
		}
		return response, nil, true
	})
	r := newRig(t, feed, brokers)

	if err := r.run(t.Context()); !errors.Is(err, kerr.MessageTooLarge) || r.position() != 0 {
		t.Errorf("got %v and the position %d; want Kafka's error and no position", err, r.position())
	}
}

// A reset is published to every partition. The checkpoints just before the reset and the copy are saved immediately,
// regardless of SaveEvery.
func TestResetAndCopy(t *testing.T) {
	t.Parallel()
	feed := &script{lines: []string{"", "", `{"op":"reset","shard":1}`, "",
		`{"op":"copy","shard":1,"epoch":1,"lsn":8,"user":{"id":"7F","name":"Ada","email":"e","group":7}}`, ""}}
	feed.released.Store(int64(len(feed.lines)))
	_, brokers := startFake(t)
	r := newRig(t, feed, brokers)
	r.config.SaveEvery = time.Hour

	r.start()
	r.awaitPosition(4)
	r.await("the copy", func() bool { return len(r.events()) == 4 })

	for _, record := range r.events() {
		if isReset := string(record.Key) == "reset/1"; isReset != (record.Offset == 0) {
			t.Errorf("partition %d has %s at offset %d, want the reset first", record.Partition, record.Value, record.Offset)
		}
	}

	var tokens []string
	positions, _ := r.read("Events.position", 1)
	for _, record := range positions {
		tokens = append(tokens, string(record.Value))
	}
	if got := strings.Join(tokens, " "); got != "1 2 4" {
		t.Errorf("saved the tokens %s, want 1 2 4", got)
	}
}

func TestErasureIsPassedOn(t *testing.T) {
	t.Parallel()
	const erasure = `{"op":"delete","shard":1,"epoch":1,"lsn":8,"time":"2027-01-05T09:30:00.123Z","user":{"id":"ada"},` +
		`"erased":true}`
	feed := &script{lines: []string{"", erasure, ""}}
	feed.released.Store(int64(len(feed.lines)))
	_, brokers := startFake(t)
	r := newRig(t, feed, brokers)

	r.start()
	r.awaitPosition(len(feed.lines))

	if got := r.events(); len(got) != 1 || string(got[0].Key) != "ada" || string(got[0].Value) != erasure {
		t.Errorf("got %d records, want only the erasure, under the user's id: %+v", len(got), got)
	}
}

func TestGapStopsTheSink(t *testing.T) {
	t.Parallel()
	feed := updates(10)
	feed.gone.Store(true)
	_, brokers := startFake(t)

	if err := newRig(t, feed, brokers).run(t.Context()); !errors.Is(err, httpapi.ErrGap) {
		t.Errorf("got %v, want a gap", err)
	}
}

func TestBatchesFitTheTopic(t *testing.T) {
	t.Parallel()
	events := 3000
	if testing.Short() {
		events = 300 // still over a hundred times the topic's limit
	}

	for _, compression := range []string{"none", "snappy"} {
		feed := updates(events)
		cluster, brokers := startFake(t)
		if err := cluster.CreateTopic("Events", 3, map[string]string{"max.message.bytes": "600"}); err != nil {
			t.Fatal(err)
		}
		r := newRig(t, feed, brokers)
		r.config.Kafka.Compression = compression

		r.start()
		r.awaitPosition(len(feed.lines))
		if repeats := checkUpdates(t, feed, r.events()); repeats != 0 {
			t.Errorf("%s: got %d repeats, want none", compression, repeats)
		}
	}
}

// What arrives while the sink waits for Kafka is written together, and a stop saves the position of a write in progress.
func TestSlowKafkaGetsLargerWrites(t *testing.T) {
	t.Parallel()
	feed := updates(3000)
	cluster, brokers := startFake(t)
	var requests atomic.Int64
	cluster.ControlKey(kmsg.Produce.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		requests.Add(1)
		cluster.SleepControl(func() { time.Sleep(100 * time.Millisecond) })
		return nil, nil, false
	})
	r := newRig(t, feed, brokers)
	r.config.SaveEvery, r.config.StopGrace = time.Hour, time.Minute

	stop := r.start()
	r.awaitPosition(1)
	r.await("all events", func() bool { return len(r.events()) == 3000 })
	stop()
	if got := r.position(); got != len(feed.lines) {
		t.Errorf("the position is %d, want %d", got, len(feed.lines))
	}
	if got := requests.Load(); got >= 300 {
		t.Errorf("the feed's 300 batches took %d requests", got)
	}
}

func TestRetentionOfTheCreatedTopic(t *testing.T) {
	t.Parallel()
	cluster, brokers := startFake(t)
	r := newRig(t, updates(0), brokers)
	r.config.Retention = time.Hour

	r.start()
	r.awaitPosition(1)
	if got := *cluster.TopicInfo("Events").Configs["retention.ms"]; got != "3600000" {
		t.Errorf("got retention.ms=%s, want an hour", got)
	}
}

func TestPipedPasswordServesEveryConnection(t *testing.T) {
	t.Parallel()
	_, brokers := startFake(t, kfake.EnableSASL(), kfake.Superuser("PLAIN", "ada", "s3cret"))
	r := newRig(t, updates(10), brokers)
	r.config.Kafka = kafka.Flags{Brokers: brokers, SASL: "plain", User: "ada",
		PasswordFile: gatewaytest.Pipe(t, "s3cret")}

	r.start()
	r.awaitLog("publishing the feed")
}

// The error of a missing file is a net.Error, but a supervisor must not take it for an outage.
func TestMissingFileDoesNotMeanUnreachable(t *testing.T) {
	t.Parallel()
	_, brokers := startFake(t)
	r := newRig(t, updates(10), brokers)
	r.config.Kafka.CA = filepath.Join(t.TempDir(), "missing")

	if err := r.startToFail()(); !errors.Is(err, os.ErrNotExist) || errors.Is(err, kafka.ErrUnreachable) {
		t.Errorf("got %v, want only the file's error", err)
	}
}
