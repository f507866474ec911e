package replicas

import (
	"sync"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
)

// progressInterval is the time between two reports that a snapshot is still being read back.
const progressInterval = 500 * time.Millisecond

// readBack carries out a ReadBack effect once flushed is signalled. It runs as a goroutine. It reads every key, so that
// RocksDB also checks the blocks of metadata, events and indexes. An error says nothing about the replica's old copy.
func readBack(node *bus.Node, loops *bus.Replicas, db store.DB, s int, fx replica.Effect, flushed <-chan struct{}) {
	<-flushed

	inbox := loops.ByShard[s].In
	partial := replica.Event{Kind: replica.SnapshotRead, Shard: s, Serial: fx.Serial, Partial: true}

	// Open the flushed files as a database of their own. That may copy them, so report progress meanwhile.
	copying := make(chan struct{})
	var reporter sync.WaitGroup
	reporter.Go(func() {
		for range copying {
			inbox <- []*replica.Event{new(partial)}
		}
	})
	files, err := store.OpenFlushed(db, s, fx.Staged, copying)
	close(copying)
	reporter.Wait()

	var scan store.Scan
	if err == nil {
		defer store.Close(files)
		scan = store.OpenScan(files, s)
		defer store.CloseScan(scan)
	}

	// Sum up the users and reservations. Give up if the replica no longer waits for the result.
	result := replica.Event{Kind: replica.SnapshotRead, Shard: s, Serial: fx.Serial}
	reported := time.Now()
	w := store.NewWalk(scan, []byte{shard.ReservationPrefix}, []byte{shard.UserPrefix + 1})
	for err == nil && store.Advance(&w) {
		id, isRecord := shard.KeyID(w.Key)
		if !isRecord {
			id, isRecord = shard.ReservationKeyID(w.Key)
		}
		if isRecord {
			var record shard.Record
			record, err = store.DecodeValue(w.Value)
			record.ID = id
			result.Digest = shard.AddDigests(result.Digest, shard.DigestOf([]shard.Record{record}))
		}

		if time.Since(reported) > progressInterval {
			if info, _ := bus.InspectReplica(loops, s); !replica.AwaitsReadBack(&info.State, fx.Serial) {
				return
			}
			reported = time.Now()
			inbox <- []*replica.Event{new(partial)}
		}
	}

	// Report the result.
	if err == nil {
		err = w.Err
	}
	if err != nil {
		result.Reason = err.Error()
	}
	if info, _ := bus.InspectReplica(loops, s); err != nil && replica.AwaitsReadBack(&info.State, fx.Serial) {
		node.Log.Error("a received snapshot cannot be read back, so it is rejected; check this node's disk", "shard", s,
			"error", err)
	}
	inbox <- []*replica.Event{&result}
}
