package admin

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/cespare/xxhash/v2"

	"tandem/node/bus"
	"tandem/node/disk"
	"tandem/node/status"
	"tandem/node/store"
	"tandem/node/walk"
	"tandem/shard"
	"tandem/shard/attributes"
	"tandem/shard/index"
	"tandem/shard/views"
	"tandem/wire"
)

// userResponse is a user, with the log position of its last write and this node's role in its shard.
type userResponse struct {
	ID    string `json:"id"`
	Name  string `json:"name"`
	Email string `json:"email"`
	Group int64  `json:"group"`
	Shard int    `json:"shard"`
	Role  string `json:"role,omitempty"`
	Epoch uint64 `json:"epoch"`
	LSN   uint64 `json:"lsn"`

	Attributes json.RawMessage `json:"attributes,omitempty"`
	Created    string          `json:"created,omitempty"`
	Updated    string          `json:"updated,omitempty"`
}

func newUserResponse(wiring *bus.Wiring, r *shard.Record, s int, role string) userResponse {
	public := attributes.AppendSelected(nil, "", r.Attributes, nil, wiring.Private.Load().Keys)

	return userResponse{r.ID, r.Name, r.Email, r.Group, s, role, r.Epoch, r.LSN, public,
		wire.FormatTime(r.Created), wire.FormatTime(r.Updated)}
}

func handleGet(wiring *bus.Wiring, args []string) any {
	id := args[0]
	if shard.IsReservationID(id) {
		return ErrorResponse{"that is the id of a unique value's reservation", "the id of a user"}
	}
	if err := shard.CheckID(id); err != nil && !shard.IsLegacyID(id) {
		return ErrorResponse{Error: err.Error()}
	}

	s, bucket := shard.ShardOf(wiring.Layout, id)
	if !hasReplica(wiring, s) {
		return ErrorResponse{fmt.Sprintf("%s holds no replica of shard %d", wiring.Config.Name, s),
			askHolders(&wiring.Node, s)}
	}

	scanned := bus.OpenScan(&wiring.Replicas, s, bus.ScanUsers)
	defer store.CloseScan(scanned.Scan)
	if scanned.View.Epoch > 0 && !shard.HasRole(scanned.View, wiring.Self) {
		// This node has lost its role, so its copy may be dropped or incomplete.
		return ErrorResponse{movedAway, askHolders(&wiring.Node, s)}
	}

	value, err := store.GetFrom(scanned.Scan, shard.AppendKey(nil, bucket, id))
	role := bus.RoleName(scanned.Leads)
	if scanned.Corruption != "" { // "not found" would be unreliable: the user may be in the corrupt part
		return corrupt(s, &scanned)
	}
	if err != nil {
		return ErrorResponse{Error: err.Error()}
	}
	if value == nil {
		return ErrorResponse{Error: fmt.Sprintf("no user has the id %s (shard %d, of which this node is the %s)",
			id, s, role)}
	}

	r, err := store.DecodeValue(value)
	if err != nil {
		return ErrorResponse{Error: err.Error()}
	}

	r.ID = id

	return newUserResponse(wiring, &r, s, role)
}

func handleCount(wiring *bus.Wiring, _ []string) any {
	sums := map[string]uint64{"leader": 0, "backup": 0}
	for _, r := range status.Replicas(&wiring.Node, &wiring.Replicas) {
		sums[r.Role] += r.Users
	}

	return sums
}

func handleList(wiring *bus.Wiring, args []string) any {
	offset, offsetErr := strconv.ParseUint(args[0], 10, 64)
	limit, limitErr := strconv.ParseUint(args[1], 10, 64)
	if offsetErr != nil || limitErr != nil || limit < 1 || limit > maxResults {
		return ErrorResponse{"invalid offset or limit", "LIST offset limit, with a limit of 1 to 1000"}
	}

	counts := make([]uint64, wiring.Layout.Shards)
	for _, r := range status.Replicas(&wiring.Node, &wiring.Replicas) {
		if r.Role == "leader" {
			counts[r.Shard] = r.Users
		}
	}

	users := []userResponse{}
	size := 0
	for _, part := range shard.PlanOffset(counts, offset, limit) {
		scanned := bus.OpenScan(&wiring.Replicas, part.Shard, bus.ScanUsers)
		if scanned.Discarded {
			store.CloseScan(scanned.Scan)
			return ErrorResponse{movedAway, "a retry"}
		}

		request := &wire.Message{Shard: uint64(part.Shard), Offset: part.Offset, Limit: limit - uint64(len(users))}
		_, at, err := walk.StartPage(wiring.Layout, &scanned, request)
		var records []wire.Record
		if err == nil {
			records, at, err = walk.ReadPage(scanned.Scan, at, wire.PageBytes)
		}
		store.CloseScan(scanned.Scan)
		if err != nil {
			bus.ReportReadError(&wiring.Node, &wiring.Replicas, part.Shard, scanned.Scan, err,
				walk.IsCorrupt(&scanned, err))
			return ErrorResponse{Error: err.Error()}
		}

		for _, r := range records {
			size += bus.EntryOverhead + len(r.ID) + shard.RecordText((*shard.Record)(&r))
			users = append(users, newUserResponse(wiring, (*shard.Record)(&r), part.Shard, ""))
		}
		if at.Remaining > 0 || size > wire.MaxFrame {
			return ErrorResponse{fmt.Sprintf("response exceeds %d bytes", wire.PageBytes), "a smaller limit"}
		}
	}

	return users
}

func handleWAL(wiring *bus.Wiring, args []string) any {
	s, shardErr := strconv.Atoi(args[0])
	lsn, lsnErr := strconv.ParseUint(args[1], 10, 64)
	n, countErr := strconv.ParseUint(args[2], 10, 16)
	parsed := shardErr == nil && lsnErr == nil && countErr == nil
	if !parsed || !hasReplica(wiring, s) || n < 1 || n > maxResults || lsn < 1 {
		return ErrorResponse{"invalid shard, LSN or count",
			"WAL shard lsn n: a local shard (SHARDS lists them), an LSN of at least 1, 1 to 1000 entries"}
	}

	type entryResponse struct {
		LSN     uint64 `json:"lsn"`
		Epoch   uint64 `json:"epoch"`
		Op      string `json:"op"`
		ID      string `json:"id"`
		Request string `json:"request"`
	}

	replicas := status.Replicas(&wiring.Node, &wiring.Replicas)
	i := slices.IndexFunc(replicas, func(r status.Replica) bool { return r.Shard == s })
	if i < 0 {
		return ErrorResponse{movedAway, askHolders(&wiring.Node, s)}
	}

	r := replicas[i]
	if lsn > r.LSN {
		return ErrorResponse{Error: fmt.Sprintf("shard %d has no write with LSN %d yet: the last local LSN is %d", s,
			lsn, r.LSN)}
	}

	requests := make(chan disk.WALRequest, 1)
	reply := make(chan disk.WALResponse, 1)
	go disk.RunWALReader(&wiring.Node, wiring.DB, wiring.IndexLookups, requests)
	requests <- disk.WALRequest{Shard: s, History: r.State.Log.History, First: lsn, Last: lsn + n - 1,
		MaxEntries: int(n), Reply: reply}
	close(requests)

	result := <-reply
	if result.Err != nil {
		return ErrorResponse{Error: result.Err.Error()}
	}

	list := []entryResponse{}
	for _, e := range result.Entries {
		requestID := hex.EncodeToString(e.Request[:])
		op := bus.OpNames[e.Result]
		switch {
		case !shard.IsReservation(e.ID):
		case e.Result == shard.Deleted:
			op = "release"
		default:
			op = "reserve"
		}
		list = append(list, entryResponse{e.LSN, e.Epoch, op, e.ID, requestID})
	}

	return list
}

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
		err = store.WalkScan(scanned.Scan, []byte{shard.ReservationPrefix}, func(key, value []byte) bool {
			switch key[0] {
			case shard.UserPrefix:
				found[key[1]]++
			case shard.ReservationPrefix:
				reserved++
			default:
				return false
			}

			_, _ = hash.Write(key) // a hash never fails
			_, _ = hash.Write(value)
			return true
		})
	}

	if err == nil && meta.Last == 0 && store.Total(found)+reserved > 0 && !scanned.Leads && !scanned.View.InSync {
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
	response := verifyResponse{s, []string{}, []string{}, []string{}, scanned.Indexes.Faults}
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

// hasReplica reports whether s is a valid shard number and this node has a replica of it.
func hasReplica(wiring *bus.Wiring, s int) bool {
	if s < 0 || s >= wiring.Layout.Shards || !bus.KnowsHolders(&wiring.Node) {
		return false
	}

	holders := bus.Holders(&wiring.Node, s)
	return slices.Contains(holders[:], wiring.Self)
}

// movedAway is the error for a command whose replica moved to another node while the command ran.
const movedAway = "the replica has moved to another node"

// askHolders tells a client where to repeat a command about shard s.
func askHolders(node *bus.Node, s int) string {
	if !bus.KnowsHolders(node) {
		return "a retry on another node"
	}

	holders := bus.Holders(node, s)
	return fmt.Sprintf("a retry on %s or %s", bus.NodeName(node, holders[0]), bus.NodeName(node, holders[1]))
}

// corrupt returns the response to a command that has found the replica of shard s marked as corrupt.
func corrupt(s int, scanned *bus.ShardScan) ErrorResponse {
	return ErrorResponse{Error: fmt.Sprintf("local replica of shard %d is corrupt: %s", s, scanned.Corruption)}
}
