package admin

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"tandem/node/bus"
	"tandem/node/disk"
	"tandem/node/status"
	"tandem/node/store"
	"tandem/node/walk"
	"tandem/shard"
	"tandem/shard/attributes"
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

// newUserResponse describes a user of shard s, without its private attributes.
func newUserResponse(wiring *bus.Wiring, r *shard.Record, s int, role string) userResponse {
	public := attributes.AppendSelected(nil, "", r.Attributes, nil, wiring.Private.Load().Keys)

	return userResponse{ID: r.ID, Name: r.Name, Email: r.Email, Group: r.Group, Shard: s, Role: role, Epoch: r.Epoch,
		LSN: r.LSN, Attributes: public, Created: wire.FormatTime(r.Created), Updated: wire.FormatTime(r.Updated)}
}

// handleGet reads a user from the local replica, whether that is the leader or the backup.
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
	sums := map[string]uint64{bus.RoleLeader: 0, bus.RoleBackup: 0}
	for _, r := range status.Replicas(&wiring.Node, &wiring.Replicas) {
		sums[r.Role] += r.Users
	}

	return sums
}

// handleList returns a page of the users in the shards that this node leads.
func handleList(wiring *bus.Wiring, args []string) any {
	offset, offsetErr := strconv.ParseUint(args[0], 10, 64)
	limit, limitErr := strconv.ParseUint(args[1], 10, 64)
	validLimit := limitErr == nil && limit >= 1 && limit <= maxResults
	if offsetErr != nil || !validLimit {
		return ErrorResponse{"invalid offset or limit", "LIST offset limit, with a limit of 1 to 1000"}
	}

	counts := make([]uint64, wiring.Layout.Shards)
	for _, r := range status.Replicas(&wiring.Node, &wiring.Replicas) {
		if r.Role == bus.RoleLeader {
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
		var records []shard.Record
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
			size += bus.EntryOverhead + len(r.ID) + shard.RecordText(&r)
			users = append(users, newUserResponse(wiring, &r, part.Shard, ""))
		}
		if at.Remaining > 0 || size > wire.MaxFrame {
			return ErrorResponse{fmt.Sprintf("response exceeds %d bytes", wire.PageBytes), "a smaller limit"}
		}
	}

	return users
}

// handleWAL lists the writes of a shard from an LSN on, without their values.
func handleWAL(wiring *bus.Wiring, args []string) any {
	s, shardErr := strconv.Atoi(args[0])
	lsn, lsnErr := strconv.ParseUint(args[1], 10, 64)
	n, countErr := strconv.ParseUint(args[2], 10, 16)
	validShard := shardErr == nil && hasReplica(wiring, s)
	validLSN := lsnErr == nil && lsn >= 1
	validCount := countErr == nil && n >= 1 && n <= maxResults
	if !validShard || !validLSN || !validCount {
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
		op := bus.OpNames[e.Result]
		if shard.IsReservation(e.ID) {
			op = "reserve"
			if e.Result == shard.Deleted {
				op = "release"
			}
		}
		if shard.IsErasure(e.ID) {
			op = "erase"
		}
		list = append(list, entryResponse{LSN: e.LSN, Epoch: e.Epoch, Op: op, ID: e.ID,
			Request: hex.EncodeToString(e.Request[:])})
	}

	return list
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
