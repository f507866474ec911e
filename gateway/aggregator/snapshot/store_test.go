package snapshot

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tandem/gateway/aggregator/fold"
	"tandem/internal/kafka"
)

var (
	quiet = slog.New(slog.DiscardHandler)
	first = fold.Partition{Index: 0, Count: 2}
)

// changes returns a snapshot of users given as id=text, where an empty text is a deletion. All the users are in shard
// p.Index.
func changes(p fold.Partition, token string, users ...string) *fold.Snapshot {
	s := &fold.Snapshot{Position: fold.Position{Incarnation: "one", Shards: 24, Partition: p, Token: token,
		Copying: []int{6}}, Changed: map[fold.Key]fold.User{}, LiveBytes: 1 << 40}

	for _, pair := range users {
		id, text, _ := strings.Cut(pair, "=")
		user := fold.User{}
		if text != "" {
			user = fold.User{Epoch: 2, LSN: 3, JSON: strconv.Quote(text)}
		}
		s.Changed[fold.Key{Shard: p.Index, ID: id}] = user
	}

	return s
}

func save(t *testing.T, store Store, s *fold.Snapshot) Result {
	t.Helper()
	store.Snapshots <- s
	result := <-store.Results
	if result.Err != nil {
		t.Fatal(result.Err)
	}

	return result
}

// contents closes a store, and describes what it held when it was opened.
func contents(store Store) string {
	close(store.Snapshots)
	<-store.Results

	var users []string
	for _, ofShard := range store.Users {
		for id, user := range ofShard {
			users = append(users, id+"="+strings.Trim(user.JSON, `"`))
		}
	}
	slices.Sort(users)

	return fmt.Sprint(store.Position.Token, users)
}

func openFile(t *testing.T, dir string, p fold.Partition) Store {
	t.Helper()
	store, err := OpenFile(dir, p, quiet)
	if err != nil {
		t.Fatal(err)
	}

	return store
}

func sizeOf(t *testing.T, dir string) int {
	t.Helper()
	info, err := os.Stat(filepath.Join(dir, FileName))
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("got %v and error %v, want a private file", info, err)
	}

	return int(info.Size())
}

func TestTornOrCorruptFileFallsBackToAnEarlierSnapshot(t *testing.T) {
	dir := t.TempDir()
	store := openFile(t, dir, first)
	save(t, store, changes(first, "t1", "a=1", "b=1"))
	boundary := sizeOf(t, dir)
	save(t, store, changes(first, "t2", "a=2", "b=", "c=2"))
	contents(store)

	store = openFile(t, dir, first)
	if got := contents(store); got != "t2[a=2 c=2]" || !slices.Equal(store.Position.Copying, []int{6}) ||
		store.Users[0]["a"].Epoch != 2 || store.Users[0]["a"].LSN != 3 {
		t.Fatalf("got %s at %+v", got, store.Position)
	}

	path := filepath.Join(dir, FileName)
	intact, _ := os.ReadFile(path)
	for at := range intact {
		flipped := slices.Clone(intact)
		flipped[at] ^= 0x10

		for _, data := range [][]byte{intact[:at], flipped} {
			want := "t1[a=1 b=1]"
			if at < boundary {
				want = "[]"
			}

			users := fold.Users{}
			last, _, _ := readBlocks(strings.NewReader(string(data)), users)
			closed := Store{Position: last.Position, Users: users, Snapshots: make(chan *fold.Snapshot), Results: make(chan Result)}
			close(closed.Results)
			if got := contents(closed); got != want {
				t.Fatalf("fault at byte %d of %d: got %s, want %s", at, len(data), got, want)
			}
		}
	}

	if err := os.WriteFile(path, intact[:len(intact)-1], 0o600); err != nil {
		t.Fatal(err)
	}
	store = openFile(t, dir, first)
	save(t, store, changes(first, "t3", "d=3"))
	contents(store)
	if got := contents(openFile(t, dir, first)); got != "t3[a=1 b=1 d=3]" {
		t.Errorf("after appending to a torn file: got %s", got)
	}
}

func TestFullDiskKeepsThePreviousSnapshot(t *testing.T) {
	dir := t.TempDir()
	store := openFile(t, dir, first)
	save(t, store, changes(first, "t1", "a=1"))

	// The file size limit lets the snapshot's first block be written, but not the second.
	text := strings.Repeat("x", fullBlock)
	large := changes(first, "t2", "b="+text, "c="+text)
	var limit syscall.Rlimit
	err := errors.Join(syscall.Getrlimit(syscall.RLIMIT_FSIZE, &limit),
		syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: fullBlock * 3 / 2, Max: limit.Max}))
	store.Snapshots <- large
	result := <-store.Results
	if err = errors.Join(err, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &limit)); err != nil {
		t.Fatal(err)
	}
	if !errors.Is(result.Err, syscall.EFBIG) {
		t.Fatalf("got %v, want a full file", result.Err)
	}

	save(t, store, changes(first, "t3", "d=3"))
	save(t, store, large)
	contents(store)

	store = openFile(t, dir, first)
	contents(store)
	if got := slices.Sorted(maps.Keys(store.Users[0])); !slices.Equal(got, []string{"a", "b", "c", "d"}) {
		t.Errorf("got the users %v, want a to d", got)
	}
}

func TestFileIsRewrittenAtTwiceTheLiveSize(t *testing.T) {
	dir := t.TempDir()
	store := openFile(t, dir, first)
	s := changes(first, "t1", "a="+strings.Repeat("x", 40_000))
	s.LiveBytes = 50_000

	for _, want := range []bool{false, false, true} {
		if got := save(t, store, s).WantsAll; got != want {
			t.Fatalf("at %d bytes: got a request for all users: %v", sizeOf(t, dir), got)
		}
	}

	all := changes(first, "t2", "b=2")
	all.All = fold.Users{0: {"b": all.Changed[fold.Key{ID: "b"}]}}
	save(t, store, all)
	save(t, store, changes(first, "t3", "c=3"))
	contents(store)

	if got := contents(openFile(t, dir, first)); got != "t3[b=2 c=3]" || sizeOf(t, dir) > 1000 {
		t.Errorf("got %.80s in %d bytes", got, sizeOf(t, dir))
	}
}

func TestFileOfAnotherPartitionHasNoPosition(t *testing.T) {
	dir := t.TempDir()
	store := openFile(t, dir, first)
	if _, err := OpenFile(dir, first, quiet); err == nil || !strings.Contains(err.Error(), "another aggregator") {
		t.Errorf("opening the directory twice: got %v", err)
	}
	save(t, store, changes(first, "t1", "a=1"))
	contents(store)

	if got := contents(openFile(t, dir, fold.Partition{Index: 0, Count: 3})); got != "[a=1]" {
		t.Errorf("got %s, want the users without a token", got)
	}
}

func TestTopic(t *testing.T) {
	cluster, err := kfake.NewCluster()
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()

	flags := kafka.Flags{Brokers: strings.Join(cluster.ListenAddrs(), ",")}
	open := func(p fold.Partition) Store {
		store, err := OpenTopic(t.Context(), flags, "Users", p, quiet)
		if err != nil {
			t.Fatal(err)
		}
		return store
	}

	second := fold.Partition{Index: 1, Count: 2}
	a, b := open(first), open(second)
	save(t, a, changes(first, "t1", "a=1", "b=1"))
	save(t, b, changes(second, "u1", "z=1"))

	var many, none []string
	for i := range flushRecords + 1 {
		many, none = append(many, fmt.Sprint("n", i, "=1")), append(none, fmt.Sprint("n", i, "="))
	}
	save(t, a, changes(first, "t2", many...))
	save(t, a, changes(first, "t3", append(none, "a=2", "b=")...))
	contents(a)
	contents(b)

	cluster.Compact()
	a = open(first)
	if got := contents(a) + contents(open(second)); got != "t3[a=2]u1[z=1]" || a.Owner != "one" {
		t.Errorf("after compaction: got %s of the cluster %q", got, a.Owner)
	}

	// Once an aggregator with a different partition count has saved a snapshot, the old positions must no longer be
	// used.
	only := fold.Partition{Index: 0, Count: 1}
	c := open(only)
	save(t, c, changes(only, "v1", "a=3"))
	if got := contents(c) + contents(open(first)); got != "[a=2 z=1][a=3]" {
		t.Errorf("with other counts: got %s, want no tokens", got)
	}

	// The broker stores the first request of a snapshot, and rejects the second.
	requests := 0
	cluster.ControlKey(int16(kmsg.Produce), func(r kmsg.Request) (kmsg.Response, error, bool) {
		if requests++; requests != 2 {
			return nil, nil, false
		}
		request, response := r.(*kmsg.ProduceRequest), r.ResponseKind().(*kmsg.ProduceResponse)
		response.Topics = []kmsg.ProduceResponseTopic{{Topic: request.Topics[0].Topic, TopicID: request.Topics[0].TopicID,
			Partitions: []kmsg.ProduceResponseTopicPartition{{ErrorCode: kerr.InvalidRecord.Code}}}}
		return response, nil, true
	})
	c = open(only)
	c.Snapshots <- changes(only, "v2", many...)
	if result := <-c.Results; result.Err == nil {
		t.Error("the rejected snapshot counts as saved")
	}
	torn := open(only)
	if got := contents(torn); !strings.HasPrefix(got, "[a=3 n") || torn.Owner != "one" {
		t.Errorf("after half a snapshot: got %.80s of the cluster %q, want no token and the same cluster", got, torn.Owner)
	}
	save(t, c, changes(only, "v3", none...))
	contents(c)
	if got := contents(open(only)); got != "v3[a=3 z=1]" {
		t.Errorf("after the next snapshot: got %.80s", got)
	}

	client, err := kafka.Connect(t.Context(), flags)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	foreign := &kgo.Record{Topic: "Users", Key: []byte("7"), Value: []byte(`{"name":"Ada"}`)}
	if err := client.ProduceSync(t.Context(), foreign).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenTopic(t.Context(), flags, "Users", only, quiet); err == nil ||
		!strings.Contains(err.Error(), "--kafka-topic") {
		t.Errorf("another application's topic: got %v", err)
	}
}
