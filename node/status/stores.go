package status

import (
	"context"
	"encoding/json"
	"maps"
	"os/exec"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/wire/textapi"
)

// storeTimeout limits the measuring of a store, during which no loss can be accepted.
const storeTimeout = 30 * time.Minute

// AsideStores describes the stores that this node has set aside. Their copies are shard.CopyUnmeasured until
// RunStoreMeasuring has read them.
func AsideStores(node *bus.Node, storage *bus.Storage) (stores []textapi.Store) {
	paths, err := store.AsideStores(node.Config.Data)
	if err != nil {
		return []textapi.Store{unread(node, node.Config.Data, shard.CopyUnknown)}
	}

	for _, path := range paths {
		bus.Offer(storage.MeasureStore, path)
		found, measured := (*storage.MeasuredStores.Load())[path]
		if !measured {
			found = unread(node, path, shard.CopyUnmeasured)
		}
		stores = append(stores, found)
	}

	return stores
}

// unread describes a store that has not been read, so that all its copies have the given health.
func unread(node *bus.Node, path string, health shard.CopyHealth) textapi.Store {
	described := textapi.Store{Path: path}
	for s := range node.Layout.Shards {
		described.Copies = append(described.Copies, shard.KnownCopy{Shard: s, Health: health})
	}

	return described
}

// RunStoreMeasuring is like RunMeasuring, for the stores that AsideStores asks about. Another process opens them,
// because RocksDB can abort on a full disk. That process writes into the store's directory, so it must not outlive this
// run of the node: the next run, or "node recover", may move the store.
func RunStoreMeasuring(node *bus.Node, paths <-chan string, published *atomic.Pointer[map[string]textapi.Store]) {
	runtime.LockOSThread() // Pdeathsig follows the thread, and a restart ends all threads but the one that calls exec
	failedAt := map[string]time.Time{}

	for path := range paths {
		results := maps.Clone(*published.Load())
		_, measured := results[path]
		if !needsMeasuring(measured, failedAt[path]) {
			continue
		}

		var found textapi.Store
		var complaint strings.Builder
		ctx, cancel := context.WithTimeout(context.Background(), storeTimeout)
		command := exec.CommandContext(ctx, "/proc/self/exe", "copies", "--", path)
		command.Stderr = &complaint
		command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		out, err := command.Output()
		cancel()
		if err == nil {
			err = json.Unmarshal(out, &found)
		}

		delete(failedAt, path)
		if err != nil {
			found = unread(node, path, shard.CopyUnknown)
			failedAt[path] = time.Now()
			node.Log.Error("cannot find out what a set-aside store has", "store", path, "error", err,
				"detail", complaint.String())
		}

		results[path] = found
		published.Store(&results)
	}
}
