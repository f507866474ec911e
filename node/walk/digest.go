package walk

import (
	"cmp"
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
)

// pauseRatio is how many times longer a pause is than the read before it. Pauses leave capacity for requests.
const pauseRatio = 9

// DigestShard hashes all users in a scan of shard s, reading no faster than --scrub-mb, and sends the digest to the
// shard's local replica. It also compares the scan's indexes with its users. state is the state of the indexes when the
// scan was opened.
func DigestShard(node *bus.Node, handles *bus.Replicas, pace bus.Pace, s int, scan store.Scan, state index.State,
	fx replica.Effect) {
	defer store.CloseScan(scan)

	// The writes that RocksDB does not have yet replace their users in the scan.
	replaced, recent := replica.Overlaid(fx.Entries)
	digest := shard.DigestOf(recent)
	checked := time.Now()

	cursor, cursorErr := store.NewCursor(scan)
	check, err := NewCheck(scan, cursor)
	err = cmp.Or(cursorErr, err)

	for err == nil && (!check.Users.Done || !check.Indexes.Done) {
		began := time.Now()

		var users []shard.Record
		var size int
		users, size, err = Advance(&check)
		store.Expect(&check.Indexes, index.Derive(&check.Indexes.Built, node.Layout, users, nil))
		users = slices.DeleteFunc(users, func(u shard.Record) bool { return replaced[u.ID] })
		digest = shard.AddDigests(digest, shard.DigestOf(users))

		took := time.Since(began)
		paced := time.Duration(size) * time.Second / time.Duration(node.Config.ScrubMB<<20)
		time.Sleep(max(min(pauseRatio*took, time.Second), paced-took, bus.BulkPause(pace, took)))

		// An open scan keeps obsolete files on the disk, so stop if the comparison that it belongs to has ended.
		if time.Since(checked) > time.Second {
			checked = time.Now()
			if info, ok := bus.InspectReplica(handles, s); !ok || !inRound(&info.State, &fx) {
				return
			}
		}
	}

	report := &replica.Event{Kind: replica.ShardScanned, Shard: s, Epoch: fx.Epoch, LSN: fx.LSN,
		Phase: replica.ScrubResult, Digest: digest}
	if err != nil {
		report.Phase = replica.ScrubFailed
		bus.ReportReadError(node, handles, s, scan, err, store.IsCorruption(err))
	}
	if wrong := WrongIndexes(&check, state); err == nil && wrong != 0 {
		bus.RejectIndexes(node, handles, s, &state, wrong, "found by a scrub")
	}
	handles.ByShard[s].In <- []*replica.Event{report}
}

// inRound reports whether the comparison that requested a scan, with the effect fx, is still in progress.
func inRound(r *replica.State, fx *replica.Effect) bool {
	return replica.Scrubbing(r) && r.Scrub.Round.Epoch == fx.Epoch && r.Scrub.Round.LSN == fx.LSN
}
