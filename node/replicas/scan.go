package replicas

import (
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard/replica"
)

// openScan opens the requested scan, or queues the request if RocksDB does not have all stored writes yet. If
// request.Confirmed is set, it also appends an event that asks the replica whether the scan may be served.
func openScan(storage *bus.Storage, r *Replica, request bus.ScanRequest, events []*replica.Event) []*replica.Event {
	if request.MinLSN == 0 && !request.Snapshot {
		request.MinLSN = replica.ScanFrom(&r.state)
	}
	if replica.LacksForScan(&r.state, request.MinLSN) {
		r.scans = append(r.scans, request)
		bus.PrioritizeShard(storage, request.Shard)
		return events
	}

	opened := bus.ShardScan{
		Counts:           r.counts,
		UncertainBuckets: replica.BucketsAhead(&r.state, (*[256]uint64)(&r.lastLSNs)),
		Leads:            r.state.Known && r.state.View.Leader == r.state.Self,
		View:             r.state.View,
		Corruption:       r.state.Damage.Reason,
	}
	if opened.Corruption == "" {
		opened.Scan = store.OpenScan(r.db, request.Shard)
	} else { // a corrupt replica may have unreadable files, on which OpenScan is unsafe (see store.UnreadableShards)
		opened.Scan = store.OpenRawScan(r.db, request.Shard)
	}
	if request.Snapshot {
		opened.Window = replica.CopyChunks(&r.state.Log.Window)
	}
	request.Opened <- opened

	if request.Confirmed == nil {
		return events
	}

	return append(events, &replica.Event{Kind: replica.PageAsked, Shard: request.Shard, Caller: request.Confirmed})
}

// takeReadyScans removes and returns all queued scan requests, once the oldest one can be opened.
func takeReadyScans(r *Replica) []bus.ScanRequest {
	if len(r.scans) == 0 || replica.LacksForScan(&r.state, r.scans[0].MinLSN) {
		return nil
	}

	requests := r.scans
	r.scans = nil

	return requests
}
