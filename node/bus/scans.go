package bus

import (
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
)

// ScanRequest asks a replica loop to open a scan, which the caller must close. Opened and Confirmed must each have
// room for its response. Confirmed may be nil; otherwise it receives whether the scan may be served to a client.
type ScanRequest struct {
	Shard     int
	Purpose   ScanPurpose
	Opened    chan<- ShardScan
	Confirmed chan shard.Reply
	Survey    uint64 // see wire.Message
	Email     string // for ScanEmail
	// MinLSN is the LSN that RocksDB must have before the scan opens. If it is 0, Purpose decides whether to wait.
	MinLSN uint64

	QueuedAt int64 // set by the loop: when the request began to wait for MinLSN; 0 if it has not waited
}

// ScanPurpose selects how a scan is opened, and which optional fields of ShardScan are set.
type ScanPurpose uint8

// The purposes of a scan. ScanUsers and ScanIndex wait until RocksDB has all writes that are in the WAL. The others do
// not wait, because their callers get the newer writes in another way.
const (
	ScanUsers    ScanPurpose = iota
	ScanIndex                // for the group index or a field index; reads scattered keys, so readahead is off
	ScanSnapshot             // sets Window; the backup later gets the newer writes from the WAL
	ScanBackfill             // for building an index; the caller uses Written and CanIndex
	ScanEmail                // for the email index; no readahead; sets Unapplied, or NoMatch instead of opening a scan
)

// ShardScan gives read access to a shard's data as of the moment when the scan was opened.
type ShardScan struct {
	Shard            int
	Users            uint64 // about how many the shard has
	Scan             store.Scan
	Counts           *store.Buckets // users per bucket; not valid for UncertainBuckets
	UncertainBuckets []byte         // buckets whose entry in Counts may include writes that Scan does not show
	Leads            bool           // this node was the shard's leader when the scan was opened
	Discarded        bool           // the data was left from a former role, or was being deleted, and may be partial
	View             shard.View
	// Window has the recent writes, whose request ids identify retries. It is set only for ScanSnapshot.
	Window     []replica.Chunk
	Corruption string // why the replica is corrupt, or empty

	Indexes   index.State
	Unapplied [][]shard.Entry // recent writes that Scan may not show; only for ScanEmail
	NoMatch   bool            // no user has the requested email, so no iterator was opened
	Written   uint64          // Scan has at least the writes up to this LSN
	CanIndex  bool            // the replica's users may be read to build an index; see replica.CanIndex
}

// OpenScan opens a scan of a shard. The scan may include uncommitted writes, and the caller must close it.
func OpenScan(replicas *Replicas, s int, purpose ScanPurpose) ShardScan {
	opened := make(chan ShardScan, 1)
	replicas.ByShard[s].Scans <- ScanRequest{Shard: s, Purpose: purpose, Opened: opened}

	return <-opened
}

// IndexTask is a step of building, clearing or rejecting an index. The sender has done any reading that the step needs,
// and the shard's replica loop applies the result.
type IndexTask struct {
	Shard int
	index.Task
}

// RejectIndexes logs that some indexes of shard s are wrong, and triggers their rebuild. state is
// ShardScan.Indexes of the scan that showed the fault.
func RejectIndexes(node *Node, replicas *Replicas, s int, state *index.State, wrong index.Set, reason string) {
	for i := range index.Slots {
		if index.Has(wrong, i) {
			name := index.NameOf(&state.Fields, i)
			node.Log.Error("an index differs from the users; rebuilding it", "index", name, "shard", s, "reason", reason)
		}
	}

	task := index.Task{Action: index.Reject, Indexes: wrong, Serial: state.Serial}
	replicas.ByShard[s].IndexTasks <- IndexTask{Shard: s, Task: task}
}

// ReportReadError logs a failed read from a scan of shard s and, if corrupt is set, reports the corruption to the
// replica. A scan may outlive its copy of the shard, and its errors then say nothing about the current copy.
func ReportReadError(node *Node, replicas *Replicas, s int, scan store.Scan, err error, corrupt bool) {
	node.Log.Error("a shard cannot be read", "shard", s, "error", err)
	if corrupt && !store.Outlived(scan) {
		replicas.ByShard[s].In <- []*replica.Event{{Kind: replica.DataDamaged, Shard: s, Reason: err.Error()}}
	}
}
