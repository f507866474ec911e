package aggregator

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tandem/gateway/aggregator/fold"
	"tandem/internal/kafka"
	"tandem/shard"
	"tandem/shard/feed"
	"tandem/wire/api"
)

// logBuffer is a log that a test can read while it is written.
type logBuffer struct {
	sync.Mutex
	text string
}

func (l *logBuffer) Write(line []byte) (int, error) {
	l.Lock()
	defer l.Unlock()
	l.text += string(line)

	return len(line), nil
}

// report returns the aggregator's readiness, metrics and log.
func (r *rig) report() (text string) {
	for _, path := range []string{"/readyz", "/metrics"} {
		if response, err := http.Get("http://" + r.settings.Listen + path); err == nil {
			body, _ := io.ReadAll(response.Body)
			response.Body.Close()
			text += string(body)
		}
	}

	r.log.Lock()
	defer r.log.Unlock()

	return text + r.log.text
}

// awaitReport waits until the report contains all parts at once.
func (r *rig) awaitReport(parts ...string) {
	r.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		report := r.report()
		missing := slices.IndexFunc(parts, func(part string) bool { return !strings.Contains(report, part) })
		if missing < 0 {
			return
		}
		if r.Failed() || time.Now().After(end) {
			r.Fatalf("%q is not in:\n%s", parts[missing], report)
		}
	}
}

// isStale reports whether the aggregator tells gateways to prefer the nodes for a user.
func (r *rig) isStale(id string) bool {
	r.Helper()
	response, err := http.Get("http://" + r.settings.Listen + "/api/user/" + id)
	if err != nil {
		r.Fatal(err)
	}
	defer response.Body.Close()

	return response.Header.Get(api.DisconnectedHeader) != ""
}

func (r *rig) useKafka() *kfake.Cluster {
	brokers, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		r.Fatal(err)
	}
	r.Cleanup(brokers.Close)
	r.settings.Data, r.settings.Kafka.Brokers = "", brokers.ListenAddrs()[0]

	return brokers
}

// liveToken returns a real token for the mock feed's shard.
func liveToken(lsn uint64) feed.Token {
	token := feed.NewToken([16]byte{1}, 1, feed.Partition{Of: 1})
	token.Progress[0] = feed.Progress{Phase: feed.Live, Position: shard.Position{Epoch: 1, LSN: lsn}}

	return token
}

func TestShardIsCopiedAgainIfKafkaLostRecords(t *testing.T) {
	// Each case says which records Kafka loses, given a record's key and whether it is a tombstone.
	for name, isLost := range map[string]func(string, bool) bool{
		"a user":      func(key string, _ bool) bool { return key == "a" },
		"a tombstone": func(_ string, isTombstone bool) bool { return isTombstone },
		"all users":   func(key string, _ bool) bool { return !strings.Contains(key, "/") },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			brokers := r.useKafka()
			t1, t2, t3 := feed.EncodeToken(liveToken(2)), feed.EncodeToken(liveToken(3)), feed.EncodeToken(liveToken(4))

			stop := r.start(connection{"", clusterA, line("copy", "a", 1) + line("copy", "b", 2) + checkpoint(t1) +
				line("delete", "b", 3) + checkpoint(t2), true})
			r.await("b", "404")
			stop()

			var kept []*kgo.Record
			must(t, kafka.ReadFrom(t.Context(), r.settings.Kafka, "Users", map[int32]int64{0: 0}, func(record *kgo.Record) error {
				if !isLost(string(record.Key), record.Value == nil) {
					kept = append(kept, kgo.KeySliceRecord(record.Key, record.Value))
				}
				return nil
			}))
			must(t, brokers.DeleteTopic("Users"))
			w, err := kafka.OpenWriter(t.Context(), r.settings.Kafka, kafka.Topic{Name: "Users", Partitions: 1,
				Compacted: true}, func(string) {})
			must(t, err)
			defer kafka.Close(w)
			must(t, kafka.Write(t.Context(), w, kept))

			stop = r.start()
			r.awaitReport(`"ready":false`, "snapshot_mismatches_total 1", "does not match its digest")
			r.await("a", "503")
			r.await("b", "503")

			rewound := feed.EncodeToken(feed.Rewind(liveToken(3), []int{0}))
			r.script <- connection{rewound, clusterA, line("copy", "a", 1) + checkpoint(t3), true}
			r.await("a", "200")
			stop()

			defer r.start()()
			r.await("a", "200")
			r.await("b", "404")
			r.awaitReport("snapshot_mismatches_total 0")
		})
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestDeletedTopicIsFilledAgain(t *testing.T) {
	r := newRig(t)
	brokers := r.useKafka()
	r.settings.SnapshotEvery = 1

	stop := r.start(connection{"", clusterA, line("copy", "a", 1) + checkpoint("t1"), false})
	r.awaitReport("snapshots_total 1")
	must(t, brokers.DeleteTopic("Users"))
	r.script <- connection{"t1", clusterA, line("create", "b", 2) + checkpoint("t2"), true}
	r.awaitReport("the broker has lost records", "saving snapshots again")
	stop()

	defer r.start()()
	r.await("a", "200")
	r.await("b", "200")
}

func TestHungBrokerIsReported(t *testing.T) {
	r := newRig(t)
	brokers := r.useKafka()
	awake := make(chan struct{})
	brokers.ControlKey(kmsg.Produce.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		brokers.SleepControl(func() { <-awake })
		return nil, nil, false
	})

	defer r.start(connection{"", clusterA, line("copy", "a", 1) + checkpoint("t1"), true})()
	r.awaitReport(`"ready":false`, `"snapshot"`, "has not acknowledged", "snapshot_stalled 1", "cannot save the snapshot")
	r.await("a", "200")

	close(awake)
	r.awaitReport(`"ready":true`, "snapshot_stalled 0", "saving snapshots again")
}

func TestHungDiskIsReported(t *testing.T) {
	l := loop{metrics: newMetrics(), log: quiet}
	l.store.Stall = func() string { return "" }
	state := fold.Restore(fold.Position{Token: "t", Partition: fold.Partition{Count: 1}}, fold.Users{}, 1)

	s := review(l, status{savingSince: time.Now().Add(-2 * maxSaveTime)}, state.Position)
	if got := answerTo("", &state, &s).readiness; got.Ready || got.Checks[0].Name != "snapshot" {
		t.Errorf("got %+v, want a failing snapshot check", got)
	}
}

func TestHeartbeatsOfAGatewayWithoutNodesAreNotProgress(t *testing.T) {
	r := newRig(t)
	const cutOff = `{"op":"checkpoint","token":"t1","complete":true,"unavailable":[0]}` + "\n"

	stop := r.start(connection{"", clusterA, line("copy", "a", 1) + checkpoint("t1"), true})
	r.awaitReport(`"ready":true`)

	r.heartbeat.Store(new(cutOff))
	r.awaitReport(`"ready":false`, "no news of the shards [0]", "shards_stale 1", "serving stale users")
	r.await("a", "200")
	if !r.isStale("a") || !r.isStale("unknown") {
		t.Error("the users are served as fresh")
	}

	r.heartbeat.Store(new(checkpoint("t1")))
	r.awaitReport(`"ready":true`, "shards_stale 0")
	stop()

	defer r.start()()
	if r.await("a", "200"); !r.isStale("a") {
		t.Error("a snapshot is served as fresh before the feed has confirmed it")
	}
}

func TestEachShardIsStaleByItself(t *testing.T) {
	at := fold.Position{Token: "t", Shards: 12, Partition: fold.Partition{Index: 1, Count: 2}, Copying: []int{11}}
	state := fold.Restore(at, fold.Users{}, 1)

	// A contact in the future stays fresh however slowly the test runs.
	soon, long := time.Now().Add(time.Hour), time.Now().Add(-time.Hour)
	s := status{contacts: map[int]contact{1: {soon, soon}, 3: {long, soon}, 5: {long, long}}}
	s = noteDelivery(loop{}, s, delivery{behind: []int{5, 7}, current: []int{9}})
	if got := staleShards(s.contacts, at, s.contacts[9].heard); !slices.Equal(got, []int{3, 5, 7}) {
		t.Errorf("got the stale shards %v, want the silent one, the lagging one and the one that replays", got)
	}

	for i := range 100 {
		id := fmt.Sprint(i)
		number, _ := shard.ShardOf(shard.Layout{Shards: at.Shards}, id)
		if got := answerTo(id, &state, &s).stale; number == 1 && got || number == 3 && !got {
			t.Errorf("a user of shard %d: got stale %v", number, got)
		}
	}
}

func TestRotatedTokenFileIsUsedWithoutARestart(t *testing.T) {
	r := newRig(t)
	r.settings.TLS.Insecure = true
	r.settings.Feed.TokenFile = filepath.Join(t.TempDir(), "token")
	must(t, os.WriteFile(r.settings.Feed.TokenFile, []byte("old"), 0o600))
	r.bearer.Store(new("new"))

	defer r.start(connection{"", clusterA, line("copy", "a", 1) + checkpoint("t1"), true})()
	r.awaitReport(`"ready":false`, "unknown token")
	must(t, os.WriteFile(r.settings.Feed.TokenFile, []byte("new"), 0o600))
	r.await("a", "200")
}

func TestStopWhileKafkaIsSilentIsNoError(t *testing.T) {
	r := newRig(t)
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer silent.Close()
	r.settings.Kafka.Brokers = silent.Addr().String()

	stop := r.start()
	conn, err := silent.Accept()
	must(t, err)
	defer conn.Close()
	stop()
}

func TestStopSavesEveryDeliveredBatch(t *testing.T) {
	r := newRig(t)
	store, err := openStore(t.Context(), r.settings, fold.Partition{Count: 1}, quiet)
	must(t, err)

	l, _ := startLoop(store, fold.Restore(store.Position, store.Users, 1000), newMetrics(), quiet)
	at := store.Position
	for i := range 100 {
		at.Token = fmt.Sprint("t", i)
		l.deliveries <- delivery{batch: fold.Batch{Position: at}}
	}
	close(l.deliveries)
	<-l.stopped

	store, err = openStore(t.Context(), r.settings, at.Partition, quiet)
	must(t, err)
	close(store.Snapshots)
	if store.Position.Token != at.Token {
		t.Errorf("the snapshot is at %s, want %s", store.Position.Token, at.Token)
	}
}
