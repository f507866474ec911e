package aggregator

import (
	"strings"
	"testing"

	"tandem/gateway/aggregator/fold"
	"tandem/shard"
	"tandem/wire/api"
)

const suffixA = "-aaaaaaaa"

var extended = shard.Record{ID: "a", Name: "n", Email: "e", Group: 1, Epoch: 1, LSN: 5, Created: 1, Updated: 1790000000120,
	Attributes: `{"z":1.50,"big":12345678901234567890e-0,"a":{"text":"<é` + "\u2028" + `\"\u0000>","none":null}}`}

func copyOf(user shard.Record) string {
	return string(api.AppendFeedUser(nil, api.OpCopy, 0, &user, 0, api.Include{TagSuffix: suffixA}))
}

// awaitUser waits until the aggregator serves the same bytes as a shard, with and without meta.
func (r *rig) awaitUser(user shard.Record) {
	r.Helper()
	for query, include := range map[string]api.Include{"": {}, "?include=meta": {Meta: true, TagSuffix: suffixA}} {
		r.await(user.ID+query, `200 "1-5-aaaaaaaa" `+string(api.AppendUser(nil, &user, include))+"\n")
	}
}

// withEachStore runs a test with a snapshot file, and with a topic.
func withEachStore(t *testing.T, test func(*rig)) {
	t.Run("file", func(t *testing.T) { test(newRig(t)) })
	t.Run("topic", func(t *testing.T) {
		r := newRig(t)
		r.useKafka()
		test(r)
	})
}

func TestAttributesAndTimesOutlastARestart(t *testing.T) {
	undated := shard.Record{ID: "b", Epoch: 1, LSN: 5, Updated: 7}

	withEachStore(t, func(r *rig) {
		stop := r.start(connection{"", clusterA, copyOf(extended) + copyOf(undated) + checkpoint("t1"), true})
		r.awaitUser(extended)
		stop()

		defer r.start()()
		r.awaitUser(extended)
		r.awaitUser(undated)
		r.await("c?include=meta", "404")
		r.await("a?include=all", "400")
	})
}

// A gateway of 9d73a358 sends no times, even if the cluster has recorded them.
func TestMetaIsNotServedFromAFeedWithoutTimes(t *testing.T) {
	r := newRig(t)
	defer r.start(connection{"", clusterA, line("copy", "a", 1) + checkpoint("t1"), true})()

	r.await("a", "200")
	if got := r.get("a?include=meta"); !strings.HasPrefix(got, "503") || !strings.Contains(got, "no times") {
		t.Errorf("got %s, want 503 and the reason", got)
	}
}

func TestReleasedSnapshotIsReplacedByACopy(t *testing.T) {
	withEachStore(t, func(r *rig) {
		// Like 9d73a358, save the latest version of a user without its attributes, and no digests.
		store, err := openStore(r.Context(), r.settings, fold.Partition{Count: 1}, quiet)
		must(r.T, err)
		at := fold.Position{Incarnation: clusterA, Shards: 1, Partition: fold.Partition{Count: 1}, Token: "t1"}
		store.Snapshots <- &fold.Snapshot{Position: at, Changed: map[fold.Key]fold.User{
			{ID: "a"}:    {Epoch: 1, LSN: 5, JSON: `{"id":"a","name":"n","email":"e","group":1}`},
			{ID: "gone"}: {Epoch: 1, LSN: 4, JSON: `{"id":"gone","name":"n","email":"e","group":1}`}}}
		must(r.T, (<-store.Results).Err)
		close(store.Snapshots)
		<-store.Results

		stop := r.start()
		r.awaitReport("a release that drops attributes", `"ready":false`)
		r.await("a", "503")

		r.script <- connection{"", clusterA, copyOf(extended) + checkpoint("t2"), true}
		r.awaitUser(extended)
		stop()

		defer r.start()()
		r.awaitUser(extended)
		r.await("gone", "404")
	})
}
