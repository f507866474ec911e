package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/cespare/xxhash/v2"

	"tandem/node/bus"
	"tandem/node/status"
	"tandem/node/store"
	"tandem/node/walk"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/views"
)

// handleDigest hashes the keys and values of a shard's users and reservations in key order. Two replicas at the
// same LSN have the same digest.
func handleDigest(wiring *bus.Wiring, args []string) any {
	s, err := strconv.Atoi(args[0])
	if err != nil || !hasReplica(wiring, s) {
		return ErrorResponse{"invalid shard", "DIGEST shard: a local shard (SHARDS lists them)"}
	}

	began := time.Now()
	scanned := bus.OpenScan(&wiring.Replicas, s, bus.ScanUsers)
	defer store.CloseScan(scanned.Scan)

	hash := xxhash.New()
	found := store.Buckets{}
	var reserved uint64
	meta, err := store.NewCursor(scanned.Scan)
	if err == nil {
		from, to := []byte{shard.ReservationPrefix}, []byte{shard.UserPrefix + 1}
		err = store.WalkScan(scanned.Scan, from, to, func(key, value []byte) bool {
			if key[0] == shard.UserPrefix {
				bucket := key[1]
				found[bucket]++
			} else {
				reserved++
			}

			_, _ = hash.Write(key) // a hash never fails
			_, _ = hash.Write(value)
			return true
		})
	}

	// Records without a last write are those of an unfinished snapshot, whose counts are not stored yet.
	partial := err == nil && meta.Last == 0 && store.Total(found)+reserved > 0
	if partial && !scanned.Leads && !scanned.View.InSync {
		return ErrorResponse{fmt.Sprintf("shard %d is being rebuilt on this node", s), "a retry after the rebuild"}
	}
	if err == nil {
		err = shard.CheckScan((*[256]uint64)(&meta.Counts), (*[256]uint64)(&found), 0, len(found))
	}
	if err == nil {
		err = store.CheckReserved(&meta.Meta, reserved)
	}
	if err != nil {
		bus.ReportReadError(&wiring.Node, &wiring.Replicas, s, scanned.Scan, err, walk.IsCorrupt(&scanned, err))
		return ErrorResponse{Error: err.Error()}
	}
	if scanned.Corruption != "" {
		return corrupt(s, &scanned)
	}

	replicas := status.Replicas(&wiring.Node, &wiring.Replicas)
	i := slices.IndexFunc(replicas, func(r status.Replica) bool { return r.Shard == s })
	if i < 0 {
		return ErrorResponse{movedAway, askHolders(&wiring.Node, s)}
	}

	r := replicas[i]
	return map[string]any{"shard": s, "role": r.Role, "users": store.Total(found), "epoch": r.Epoch, "lsn": meta.Last,
		"reservations": reserved, "digest": strconv.FormatUint(hash.Sum64(), 16), "seconds": time.Since(began).Seconds()}
}

// verifyResponse lists the indexes of a replica by the result of their check.
type verifyResponse struct {
	Shard    int      `json:"shard"`
	Correct  []string `json:"correct"`
	Building []string `json:"building"` // enabled, but still being built or waiting to be rebuilt
	Wrong    []string `json:"wrong"`
	Faults   uint64   `json:"faults"` // how often an index was found wrong since the node started, excluding this check
}

// handleVerify compares the indexes of a local replica with its users. If an index is wrong, it triggers a rebuild, as
// the background scrub does.
func handleVerify(wiring *bus.Wiring, args []string) any {
	s, err := strconv.Atoi(args[0])
	if err != nil || !hasReplica(wiring, s) {
		return ErrorResponse{"invalid shard", "VERIFY shard: a local shard (SHARDS lists them)"}
	}

	scanned := bus.OpenScan(&wiring.Replicas, s, bus.ScanUsers)
	defer store.CloseScan(scanned.Scan)
	if scanned.View.Epoch > 0 && !shard.HasRole(scanned.View, wiring.Self) {
		return ErrorResponse{movedAway, askHolders(&wiring.Node, s)}
	}
	if scanned.Corruption != "" {
		return corrupt(s, &scanned)
	}

	cursor, cursorErr := store.NewCursor(scanned.Scan)
	check, err := walk.NewCheck(scanned.Scan, cursor)
	err = cmp.Or(cursorErr, err)

	for err == nil && !check.Indexes.Done {
		var users []shard.Record
		users, _, err = walk.Advance(&check)
		store.Expect(&check.Indexes, index.Derive(&check.Indexes.Built, wiring.Layout, users, nil))
	}
	if err != nil {
		bus.ReportReadError(&wiring.Node, &wiring.Replicas, s, scanned.Scan, err, walk.IsCorrupt(&scanned, err))
		return ErrorResponse{Error: err.Error()}
	}

	wrong := walk.WrongIndexes(&check, scanned.Indexes)
	if wrong != 0 {
		bus.RejectIndexes(&wiring.Node, &wiring.Replicas, s, &scanned.Indexes, wrong, "found by VERIFY")
	}

	enabled := views.EnabledIndexes(wiring.State.Load())
	response := verifyResponse{Shard: s, Correct: []string{}, Building: []string{}, Wrong: []string{},
		Faults: scanned.Indexes.Faults}
	for i := range index.Slots {
		isComplete := index.Has(scanned.Indexes.Ready, i) && check.Indexes.Progress[i] == index.Complete

		switch name := index.NameOf(&check.Indexes.Fields, i); {
		case index.Has(wrong, i):
			response.Wrong = append(response.Wrong, name)
		case isComplete && name == index.NameOf(&enabled.Fields, i):
			response.Correct = append(response.Correct, name)
		case index.Has(enabled.Set, i):
			response.Building = append(response.Building, index.NameOf(&enabled.Fields, i))
		}
	}

	return response
}
