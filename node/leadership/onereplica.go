package leadership

import (
	"time"

	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire/textapi"
)

// oneReplicaTimer counts the time that shards spend without an in-sync backup.
type oneReplicaTimer struct {
	counters shard.OneReplica
	since    time.Time // when the first views arrived; until then, when the node started
	hasViews bool
}

// timeViews brings the counters up to date, and goes on counting by the given views.
func timeViews(t *oneReplicaTimer, views []shard.View, self int) {
	if !t.hasViews {
		t.since = time.Now()
	}
	t.hasViews = len(views) > 0
	t.counters = shard.OneReplicaAfter(t.counters, views, self, host.Clock())
}

// oneReplicaStatus returns the present counts, for STATUS.
func oneReplicaStatus(t *oneReplicaTimer) textapi.OneReplica {
	counters := shard.OneReplicaAt(t.counters, host.Clock())

	return textapi.OneReplica{
		Since:           t.since.UTC(),
		ObservedSeconds: time.Duration(counters.Observed).Seconds(),
		Seconds:         time.Duration(counters.Any).Seconds(),
		LedShardSeconds: counters.Led,
	}
}
