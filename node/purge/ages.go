package purge

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
)

const (
	agingInterval = time.Second

	// The ages are saved soon after a start, so that they also grow on a node that keeps restarting, and then ever
	// less often.
	minSaveInterval = 5 * int64(time.Second)
	maxSaveInterval = int64(time.Minute)
)

// RunAges is the loop that counts how long the node has kept its suffixes, its events and the subdirectories that were
// set aside (rule R80). It publishes the result as Node.Ages, where a subdirectory goes by its base name.
func RunAges(node *bus.Node, handles *bus.Replicas, published *atomic.Pointer[shard.Ages]) {
	path := filepath.Join(node.Config.Data, store.AgesName)

	var ages shard.Ages
	text, err := os.ReadFile(path)
	if err == nil {
		err = store.Unseal(text, &ages)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		node.Log.Warn("cannot read how old events and witnessed writes are; counting from now", "path", path, "error", err)
		ages = shard.Ages{}
	}

	started := host.Clock()
	counted := started // the time up to which the ages are counted
	saveAt := started + minSaveInterval

	for ; ; time.Sleep(agingInterval) {
		infos := bus.InspectReplicas(handles)
		names, logs := listAging(node, infos)
		for s, tail := range logs {
			if _, known := ages.Logs[s]; !known {
				tail.Date = min(time.Now().UnixMilli(), store.NewestEventTime(infos[0].DB, s))
				logs[s] = tail
			}
		}

		now := host.Clock() // after the list, so that nothing counts from before it existed
		ages = shard.GrowOlder(ages, now-counted, names, logs)
		counted = now
		published.Store(new(ages))

		if now >= saveAt && len(names)+len(logs) > 0 {
			saveAt = now + min(now-started, maxSaveInterval)
			if err := store.WriteSealed(path, ages); err != nil {
				node.Log.Warn("cannot save how old events and witnessed writes are; will retry", "error", err)
			}
		}
	}
}

// listAging returns the things whose age the node counts. If one cannot be read, it is only kept longer.
func listAging(node *bus.Node, infos []bus.ReplicaInfo) (names []string, logs map[int]shard.LogTail) {
	dirs, _ := store.ForeignDirs(node.Config.Data)
	for _, dir := range dirs {
		names = append(names, filepath.Base(dir))
	}

	logs = map[int]shard.LogTail{}
	for i := range infos {
		r := &infos[i].State
		if r.Keeping != nil && r.Keeping.Suffix.Bytes > 0 {
			names = append(names, shard.SuffixName(r.Shard, r.Keeping.Suffix))
		}
		if node.Retention.For == 0 || r.Log.Applied == 0 || replica.ReceivesSnapshot(r) {
			continue
		}

		epoch := shard.EpochAt(r.Log.History, r.Log.Applied)
		logs[r.Shard] = shard.LogTail{Position: shard.Position{Epoch: epoch, LSN: r.Log.Applied}}
	}

	return names, logs
}
