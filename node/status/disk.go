package status

import (
	"fmt"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
)

// DiskStateNames names the states of a disk. The table never changes.
var DiskStateNames = [...]string{shard.DiskHealthy: "healthy", shard.DiskDistrusted: "distrusted",
	shard.DiskSlow: "slow"}

// Disk is a node's disk in a line of text, in bytes.
type Disk struct {
	State string `json:"state"`
	Free  uint64 `json:"free"`
	Size  uint64 `json:"size"`
}

// QueryDisk asks how the disk is.
func QueryDisk(storage *bus.Storage) Disk {
	figures := make(chan bus.DiskStats, 1)
	storage.DiskStats <- figures
	free, size := store.DiskRoom(storage.DB)
	return Disk{DiskStateNames[(<-figures).State], free, size}
}

// DiskHang says why a node is not ready whose disk hangs although it has not suspended itself; "" if it does not hang.
func DiskHang(storage *bus.Storage) string {
	figures := make(chan bus.DiskStats, 1)
	storage.DiskStats <- figures

	if (<-figures).Blocked > shard.StuckFor {
		return fmt.Sprintf("a write has taken more than %v, and no neighbour's disk is faster", time.Duration(shard.StuckFor))
	}
	return ""
}
