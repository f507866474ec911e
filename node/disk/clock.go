package disk

import (
	"os"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
)

// RunClockSaves is the loop that saves the node's reading of the cluster's clock, so that the clock does not go back
// even if all nodes restart (rule R118).
func RunClockSaves(node *bus.Node) {
	var file *os.File
	failing := false

	for ticks := time.Tick(time.Duration(shard.SaveClockEvery)); ; <-ticks {
		var err error
		if file == nil {
			file, err = store.OpenClock(node.Config.Data)
		}
		if err == nil {
			now := host.Clock()
			reading := shard.SavedClock{Reading: now + node.Ahead.Load(), Uptime: now, Wall: time.Now().UnixNano()}
			err = store.SaveClock(file, reading)
		}

		if err != nil && !failing {
			node.Log.Warn("cannot save the cluster's clock; will retry", "error", err)
		}
		failing = err != nil
	}
}
