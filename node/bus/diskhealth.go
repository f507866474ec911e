package bus

import (
	"time"

	"tandem/internal/delays"
	"tandem/shard/diskhealth"
)

// DiskLoop identifies a loop whose file I/O can block requests. The smaller loops of package disk, such as the one that
// prunes the WAL, are not included: they can delay a request only by delaying the WAL loop.
type DiskLoop int

const (
	WALLoop     DiskLoop = iota // appends to the WAL; pending writes wait for it in Storage.Disk
	RocksDBLoop                 // updates RocksDB; scan requests wait for it in Storage.Priority
	NumDiskLoops
)

// DiskReport is a message from a disk loop to the disk health loop. It reports one of three things: the loop is
// starting a turn (one iteration of work), the loop is idle (Turn is zero), or the disk has begun or ceased to reject
// writes. While WAL writes are in flight, Turn is the turn that started the oldest.
type DiskReport struct {
	Loop        DiskLoop
	Turn        diskhealth.Turn
	Took        int64 // duration in ns of the previous turn's write, or 0 if it wrote nothing
	Entries     int   // number of user writes in the previous turn's write
	Bytes       int64 // size in the WAL of the previous turn's write
	FullChanged bool  // if set, only Full is valid: why the disk rejects writes, or "" if it accepts them again
	Full        string
}

// DiskStats holds the statistics of disk writes since start-up.
type DiskStats struct {
	// Seconds has the duration of each synced WAL write, including the hand-off to the RocksDB loop. Entries has the
	// number of user writes in each.
	Seconds, Entries Histogram
	SlowSyncs        delays.Log
	Bytes            int64
	State            diskhealth.State
	Full             string
	Blocked          time.Duration // how long requests have waited for the write in flight
}
