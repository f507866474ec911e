package status

import (
	"fmt"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/diskhealth"
	"tandem/wire/textapi"
)

// DiskStateNames names the disk states in STATUS and the metrics. diskhealth.Stalled needs no name, because
// disk.RunHealth reports a stalled disk as healthy or slow. The table never changes.
var DiskStateNames = [...]string{
	diskhealth.Healthy:    "healthy",
	diskhealth.Distrusted: "distrusted",
	diskhealth.Slow:       "slow",
}

// QueryDisk returns the disk's state and free space.
func QueryDisk(storage *bus.Storage) textapi.Disk {
	free, size := store.DiskSpace(storage.DB)
	state := bus.Query(storage.DiskStats).State

	return textapi.Disk{State: DiskStateNames[state], Free: free, Size: size}
}

// DiskHang returns a reason for the node to be unready if a disk write hangs, and "" otherwise. Readiness normally
// takes disk problems from the view service, but that service hears of a slow disk only if a neighbour's disk is
// faster.
func DiskHang(stats chan<- chan<- bus.DiskStats) string {
	if bus.Query(stats).Blocked > shard.StuckFor {
		return fmt.Sprintf("a disk write has taken more than %v, and no neighbour's disk is faster",
			time.Duration(shard.StuckFor))
	}

	return ""
}
