package sink

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"tandem/internal/kafka"
	"tandem/wire/api"
)

// The consumer follows the manual. It reads one partition after another, so that a reset comes after the new copy in
// all earlier partitions. A third of shard 0's users were deleted during the gap.
func TestResetsFoldInTheWorstOrder(t *testing.T) {
	t.Parallel()
	var before, after, want []string
	for i := 10; i < 70; i++ {
		line := fmt.Sprintf(`{"op":"copy","shard":%d,"epoch":1,"lsn":%d,"user":{"id":"u%[2]d"}}`, i%2, i)
		before = append(before, line)
		if i%6 != 0 {
			want = append(want, fmt.Sprint("u", i))
		}
		if i%6 != 0 && i%2 == 0 {
			after = append(after, line)
		}
	}
	feed := &script{lines: slices.Concat([]string{""}, before, []string{"", `{"op":"reset","shard":0}`, ""}, after, []string{""})}
	feed.released.Store(int64(len(feed.lines)))
	_, brokers := startFake(t)
	r := newRig(t, feed, brokers)
	r.start()
	r.awaitPosition(len(feed.lines))

	type origin struct{ Shard, Partition int32 }
	users := map[string]origin{}
	for _, record := range r.events() {
		var line struct {
			Op string
			origin
		}
		if err := json.Unmarshal(record.Value, &line); err != nil {
			t.Fatal(err)
		}
		if line.Op == api.OpReset {
			maps.DeleteFunc(users, func(_ string, from origin) bool { return from == line.origin })
		} else {
			users[string(record.Key)] = origin{line.Shard, record.Partition}
		}
	}
	if got := slices.Sorted(maps.Keys(users)); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAddedPartitionsAreReported(t *testing.T) {
	t.Parallel()
	r := newLossRig(t, "")
	r.fill()
	client, err := kafka.Connect(t.Context(), r.config.Kafka)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).CreatePartitions(t.Context(), 1, "Events"); err != nil {
		t.Fatal(err)
	}

	r.start()
	r.awaitLog("resuming from")
	for _, text := range []string{"created the topic Events (replicas: 3)", "has grown", "from 3 to 4 partitions"} {
		if got := strings.Count(r.log.String(), text); got != 1 {
			t.Errorf("%q was logged %d times, want once", text, got)
		}
	}
}
