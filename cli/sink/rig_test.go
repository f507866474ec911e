package sink

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"tandem/client/httpapi"
	"tandem/gateway/gatewaytest/ports"
	"tandem/internal/kafka"
	"tandem/wire/api"
)

// maxWait is how long a test waits for something that must happen.
const maxWait = 2 * time.Minute

// script is a gateway whose feed is a fixed list of lines. A token is the number of lines before its checkpoint.
type script struct {
	lines    []string     // without newlines; "" stands for a checkpoint
	released atomic.Int64 // how many of the lines the feed may serve so far
	cutAt    atomic.Int64 // the next connection to reach this line breaks
	gone     atomic.Bool  // if set, every request gets 410 Gone
}

// updates returns a feed of n updates of seven users, with a checkpoint after every ten.
func updates(n int) *script {
	s := &script{lines: []string{""}}
	for lsn := 1; lsn <= n; lsn++ {
		s.lines = append(s.lines, fmt.Sprintf(`{"op":"update","shard":0,"epoch":1,"lsn":%d,`+
			`"time":"2027-01-05T09:30:00.123Z","user":{"id":"u%d","name":"Zoë","email":"e","group":1,`+
			`"attributes":{"n":1.0}},"etag":"\"1-%[1]d\"","created":"2027-01-05T09:00:00.000Z",`+
			`"updated":"2027-01-05T09:30:00.123Z"}`, lsn, lsn%7))
		if lsn%10 == 0 {
			s.lines = append(s.lines, "")
		}
	}
	s.released.Store(int64(len(s.lines)))

	return s
}

func (s *script) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if s.gone.Load() {
		http.Error(w, `{"status":410,"detail":"shard 0 no longer has the next event"}`, http.StatusGone)
		return
	}

	w.Header().Set(api.ShardsHeader, "2")
	next, _ := strconv.Atoi(r.URL.Query().Get("since"))
	for heartbeat := time.Now(); r.Context().Err() == nil; {
		switch {
		case next > 0 && s.cutAt.CompareAndSwap(int64(next), 0):
			return
		case next >= int(s.released.Load()):
			if next > 0 && s.lines[next-1] == "" && time.Since(heartbeat) > 100*time.Millisecond {
				heartbeat = time.Now()
				_, _ = w.Write(api.AppendFeedCheckpoint(nil, api.FeedLine{Token: strconv.Itoa(next)}))
			}
			w.(http.Flusher).Flush()
			time.Sleep(time.Millisecond)
			continue
		case s.lines[next] == "":
			_, _ = w.Write(api.AppendFeedCheckpoint(nil, api.FeedLine{Token: strconv.Itoa(next + 1)}))
		default:
			fmt.Fprintln(w, s.lines[next])
		}
		next++
	}
}

// logBuffer keeps a sink's log.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	return l.text.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()

	return l.text.String()
}

// rig connects a script to Kafka.
type rig struct {
	t      *testing.T
	config Config
	log    *logBuffer
}

func newRig(t *testing.T, feed *script, brokers string) rig {
	server := httptest.NewServer(feed)
	t.Cleanup(server.Close)
	gateway, err := httpapi.New(httpapi.Flags{Gateway: server.URL}, time.Minute)
	if err != nil {
		t.Fatal(err)
	}

	log := &logBuffer{}

	return rig{t, Config{Gateway: gateway, Kafka: kafka.Flags{Brokers: brokers}, Topic: "Events", Partitions: 3,
		CheckEvery: time.Hour, Log: io.MultiWriter(log, t.Output())}, log}
}

// startFake starts kfake on loopback, and returns it with its addresses.
func startFake(t *testing.T, options ...kfake.Opt) (*kfake.Cluster, string) {
	listen := func(network, _ string) (net.Listener, error) { return net.Listen(network, ports.Reserve(t)) }
	cluster, err := kfake.NewCluster(append(options, kfake.ListenFn(listen))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)

	return cluster, strings.Join(cluster.ListenAddrs(), ",")
}

// run runs a sink until ctx ends. If the config has no StopGrace, ending ctx simulates a crash: the sink sends Kafka
// nothing more.
func (r rig) run(ctx context.Context) error { return Run(ctx, r.config) }

// startToFail runs a sink in the background. wait returns its error, or nil if it is still running after maxWait.
func (r rig) startToFail() (wait func() error) {
	ctx, cancel := context.WithTimeout(r.t.Context(), maxWait)
	done := make(chan error)
	go func() { done <- r.run(ctx) }()

	wait = sync.OnceValue(func() error { return <-done })
	r.t.Cleanup(func() {
		cancel()
		_ = wait()
	})

	return wait
}

// start runs a sink in the background, until stop is called or the test ends.
func (r rig) start() (stop func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := r.run(ctx); err != nil {
			r.t.Errorf("the sink failed: %v", err)
		}
	}()

	stop = func() {
		cancel()
		<-done
	}
	r.t.Cleanup(stop)

	return stop
}

// read returns the records of a topic, partition after partition.
func (r rig) read(topic string, partitions int32) (records []*kgo.Record, err error) {
	for partition := int32(0); partition < partitions && err == nil; partition++ {
		err = kafka.ReadFrom(r.t.Context(), r.config.Kafka, topic, map[int32]int64{partition: 0}, func(record *kgo.Record) error {
			records = append(records, record)
			return nil
		})
	}

	return records, err
}

func (r rig) events() []*kgo.Record {
	r.t.Helper()

	records, err := r.read("Events", 3)
	if err != nil {
		r.t.Fatal(err)
	}

	return records
}

// position returns the saved token, or 0.
func (r rig) position() int {
	records, _ := r.read("Events.position", 1) // the sink may not have created it yet
	if len(records) == 0 {
		return 0
	}
	token, _ := strconv.Atoi(string(records[len(records)-1].Value))

	return token
}

// await polls less often the longer it has waited. A poll may start a Kafka client, which takes CPU time from the sink.
func (r rig) await(what string, done func() bool) {
	r.t.Helper()

	for began := time.Now(); !done(); time.Sleep(min(10*time.Millisecond+time.Since(began)/2, time.Second)) {
		if time.Since(began) > maxWait || r.t.Failed() {
			r.t.Fatalf("gave up waiting for %s", what)
		}
	}
}

func (r rig) awaitLog(text string) {
	r.t.Helper()
	r.await("the log line "+text, func() bool { return strings.Contains(r.log.String(), text) })
}

func (r rig) awaitPosition(token int) {
	r.t.Helper()
	r.await(fmt.Sprint("the position ", token), func() bool { return r.position() == token })
}

// checkUpdates checks that records contain every line of a feed made by updates. It also checks that each user's
// records have the user's id as their key, are in one partition, and are in order apart from duplicates. It returns the
// number of duplicates.
func checkUpdates(t *testing.T, feed *script, records []*kgo.Record) (repeats int) {
	t.Helper()

	seen, partitions := map[string]bool{}, map[string]int32{}
	newest := map[string]uint64{}
	for _, record := range records {
		line, err := api.DecodeFeedLine(record.Value)
		id := line.User.ID
		if partition, known := partitions[id]; err != nil || id != string(record.Key) || known && partition != record.Partition {
			t.Fatalf("%s has the key %q and the partition %d (error: %v)", record.Value, record.Key, record.Partition, err)
		}
		partitions[id] = record.Partition

		if seen[string(record.Value)] {
			repeats++
		} else if line.LSN < newest[id] {
			t.Fatalf("%s follows LSN %d", record.Value, newest[id])
		}
		seen[string(record.Value)] = true
		newest[id] = max(newest[id], line.LSN)
	}

	for _, line := range feed.lines {
		if line != "" && !seen[line] {
			t.Fatalf("the topic lacks %s", line)
		}
	}

	return repeats
}
