package aggregator

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tandem/gateway/aggregator/snapshot"
	"tandem/shard/space"
)

// purge begins or continues a purge, and returns the response.
func (r *rig) purge(id string) string {
	request, err := http.NewRequest("PUT", "http://"+r.settings.Listen+"/purge/"+id, nil)
	must(r.T, err)
	response, err := http.DefaultClient.Do(request)
	must(r.T, err)
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)

	return strings.TrimSpace(string(body))
}

func (r *rig) awaitPurge(id, ending string) {
	r.Helper()
	for end := time.Now().Add(patience); strings.Contains(r.purge(id), space.PurgeRunning) && time.Now().Before(end); {
		time.Sleep(5 * time.Millisecond)
	}
	if got := r.purge(id); !strings.Contains(got, ending) {
		r.Fatalf("got %s, want %s", got, ending)
	}
}

// startBeforeDelete runs an aggregator that has saved the user "gone". Only its next connection brings the delete.
func (r *rig) startBeforeDelete() (stop func()) {
	stop = r.start(connection{"", clusterA, line("copy", "stays", 1) + line("copy", "gone", 2) + checkpoint("t1"), true})
	r.awaitReport("tandem_aggregator_snapshots_total 1")
	r.script <- connection{"t1", clusterA, line("delete", "gone", 3) + checkpoint("t2"), true}

	return stop
}

const purged = `"state":"purged"}`

func TestAPurgeCatchesUpAndRewritesTheFile(t *testing.T) {
	r := newRig(t)
	stop := r.startBeforeDelete()
	file := filepath.Join(r.settings.Data, snapshot.FileName)

	must(t, os.Mkdir(file+".new", 0o700))
	r.awaitPurge("blocked", "which cannot be rewritten")
	must(t, os.Remove(file+".new"))

	r.awaitPurge("next", purged)
	if saved, _ := os.ReadFile(file); strings.Contains(string(saved), "gone") || !strings.HasPrefix(r.get("gone"), "404") {
		t.Errorf("the user is still there: %s, and in the file %q", r.get("gone"), saved)
	}
	stop()

	defer r.start()()
	r.await("stays", "200")
}

func TestAPurgeNamesATopicUntilItIsCompacted(t *testing.T) {
	r := newRig(t)
	brokers := r.useKafka()
	defer r.startBeforeDelete()()

	r.awaitPurge("early", "Users, until Kafka compacts it")
	r.awaitPurge("again", "Users, until Kafka compacts it") // Kafka compacts only what precedes the latest write
	brokers.Compact()
	r.awaitPurge("late", purged)
}

func TestAPurgeWaitsOnlyForAnAggregatorThatMayFinish(t *testing.T) {
	for _, c := range []struct {
		purges      purges
		age         time.Duration
		stall, want string
	}{
		{purges{erasing: 1, done: 1}, 0, "", space.PurgeRunning},
		{purges{erasing: 1, done: 1}, 2 * maxLag, "", space.PurgeFailed},
		{purges{erasing: 2, done: 1}, 2 * maxLag, "", space.PurgeRunning},
		{purges{erasing: 2, done: 1}, 0, "no broker", space.PurgeFailed},
		{purges{erasing: 3, done: 3}, 2 * maxLag, "no broker", space.PurgeDone},
	} {
		if got := progressOf(c.purges, purge{2, time.Now().Add(-c.age)}, c.stall); got.State != c.want {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestAPurgeNeedsEveryShard(t *testing.T) {
	p, d := purges{caughtUp: map[int]int{}}, delivery{}
	d.batch.Position.Shards, d.batch.Position.Partition.Count = 4, 2

	for i, step := range []struct {
		purge, current int
		erases         bool
	}{{0, 0, false}, {0, 2, false}, {1, 0, false}, {1, 0, false}, {1, 2, true}, {1, 0, false}} {
		d.purge, d.current = step.purge, []int{step.current}
		next, erasure := noteCaughtUp(p, d, snapshot.Store{})
		if p = next; (erasure != nil) != step.erases {
			t.Errorf("step %d: got the inputs %v", i, erasure)
		}
	}
}
