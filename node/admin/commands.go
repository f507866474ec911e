package admin

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/google/uuid"

	"tandem/node/bus"
	"tandem/node/framing"
	"tandem/node/listing"
	"tandem/node/status"
	"tandem/node/store"
	"tandem/node/walreader"
	"tandem/node/watch"
	"tandem/shard"
	"tandem/wire"
)

// userLine is a user in a line of text, with its position in the shard's log and what the node that answers is to the
// shard.
type userLine struct {
	ID    string `json:"id"`
	Name  string `json:"name"`
	Email string `json:"email"`
	Group int64  `json:"group"`
	Shard int    `json:"shard"`
	Role  string `json:"role,omitempty"`
	Epoch uint64 `json:"epoch"`
	LSN   uint64 `json:"lsn"`
}

func linePing(wiring *bus.Wiring, _ []string) any {
	if !wiring.Started {
		return map[string]string{"answer": "WAITING", "node": wiring.Config.Name,
			"for": "its own data, or the other nodes of a new cluster"}
	}
	return map[string]string{"answer": "PONG", "node": wiring.Config.Name}
}

func lineStatus(wiring *bus.Wiring, _ []string) any {
	served, errs := bus.RequestCounts{}, map[string]int{}
	var leads, backs int
	var views []shard.View
	held := status.Replicas(&wiring.Node, &wiring.Replicas)
	for _, h := range held {
		served = status.AddCounts(served, h.Requests)
		if h.Error != "" {
			errs[h.Error]++
		}
		switch h.Role {
		case "leader":
			leads++
		case "backup":
			backs++
		}
		if h.State.Known {
			views = append(views, h.State.View)
		}
	}
	refused := make(chan bus.Rejections, 1)
	wiring.Rejections <- refused
	fields := map[string]any{"refused": (<-refused).Reasons, "node": wiring.Config.Name, "cluster": wiring.Config.Cluster,
		"store": wiring.Identity.Store, "member": wiring.Member, "started": wiring.Started,
		"nodes": wiring.Layout.Nodes, "shards": wiring.Layout.Shards, "leads": leads, "backs": backs,
		"underReplicated": shard.UnderReplicated(views, wiring.Self), "served": served, "errors": errs}
	if mine := bus.Handshake(&wiring.Node); mine.Incarnation != [16]byte{} {
		fields["incarnation"] = uuid.UUID(mine.Incarnation)
	}
	fields["ring"], fields["build"] = wiring.Handshake.Names, wiring.Handshake.Build
	fields["lease"], fields["grace"] = wiring.Config.Lease.String(), wiring.Config.Grace.String()
	fields["trouble"] = errs // the first release's name of "errors"
	fields["logDropped"] = wiring.Output.Dropped()
	fields["tls"] = tlsStatus(&wiring.Node)
	counted := make(chan bus.ConnStats, 1)
	wiring.ConnStats <- counted
	known := <-counted
	fields["connections"] = map[string]int{"open": len(known.Open), "most": wiring.Config.MaxConnections,
		"closedUnread": known.ClosedSlow}
	fields["unread"] = map[string]int{
		"bytes": len(wiring.Buffered) * bus.BufferUnit, "most": cap(wiring.Buffered) * bus.BufferUnit,
		"pages": len(wiring.Pages), "pagesMost": cap(wiring.Pages)}
	if wiring.Started {
		c := bus.InspectViews(&wiring.Peers)
		checks := shard.NodeChecks(status.Node(&wiring.Node, &wiring.Storage, &wiring.Peers, held, c))
		fields["ready"], fields["checks"] = shard.Ready(checks), status.CheckResults(checks)
		fields["raft"] = map[string]any{"leader": bus.NodeName(&wiring.Node, shard.NodeOf(c.Lead)), "term": c.Term,
			"index": c.State.Index, "silent": c.Unhealthy}
		fields["repairs"], fields["disk"] = len(status.Repairs(&wiring.Node, held)), status.QueryDisk(&wiring.Storage)
		fields["oneReplica"] = bus.QueryOneReplica(&wiring.Node)
		fields["purge"] = bus.QueryPurgeStatus(&wiring.Storage)
	}
	return fields
}

func lineRepair(wiring *bus.Wiring, _ []string) any {
	held := status.Replicas(&wiring.Node, &wiring.Replicas)
	return status.Repairs(&wiring.Node, held)
}

func lineView(wiring *bus.Wiring, _ []string) any {
	type viewed struct {
		Shard  int    `json:"shard"`
		Epoch  uint64 `json:"epoch"`
		Leader string `json:"leader"`
		Backup string `json:"backup"`
		InSync bool   `json:"inSync"`
	}
	list := []viewed{}
	for s, v := range bus.InspectViews(&wiring.Peers).State.Views {
		list = append(list, viewed{s, v.Epoch, wiring.Members[v.Leader].Name, wiring.Members[v.Backup].Name, v.InSync})
	}
	return list
}

func lineShards(wiring *bus.Wiring, _ []string) any {
	return status.Replicas(&wiring.Node, &wiring.Replicas)
}

func lineGet(wiring *bus.Wiring, args []string) any {
	id := args[0]
	if err := shard.CheckID(id); err != nil && !shard.IsLegacyID(id) {
		return ErrorResponse{Error: err.Error()}
	}
	s, bucket := shard.ShardOf(wiring.Layout, id)
	if wiring.ByShard[s] == nil {
		first, second := shard.Pair(wiring.Layout, s)
		return ErrorResponse{fmt.Sprintf("%s holds no replica of shard %d", wiring.Config.Name, s),
			fmt.Sprintf("ask %s or %s", wiring.Members[first].Name, wiring.Members[second].Name)}
	}
	scanned := bus.OpenScan(&wiring.Replicas, s)
	defer store.CloseScan(scanned.Scan)
	value, err := store.GetFrom(scanned.Scan, shard.AppendKey(nil, bucket, id))
	role := bus.RoleNames[scanned.Leads]
	if scanned.Corruption != "" { // the user may be among what cannot be read
		return ErrorResponse{Error: fmt.Sprintf("this node's data of shard %d is damaged: %s", s, scanned.Corruption)}
	}
	if err != nil {
		return ErrorResponse{Error: err.Error()}
	}
	if value == nil {
		return ErrorResponse{Error: fmt.Sprintf("no user has the id %s (shard %d, %s here)", id, s, role)}
	}
	r, err := store.DecodeValue(value)
	if err != nil {
		return ErrorResponse{Error: err.Error()}
	}
	return userLine{id, r.Name, r.Email, r.Group, s, role, r.Epoch, r.LSN}
}

func lineCount(wiring *bus.Wiring, _ []string) any {
	sums := map[string]uint64{"leader": 0, "backup": 0}
	for _, h := range status.Replicas(&wiring.Node, &wiring.Replicas) {
		sums[h.Role] += h.Users
	}
	return sums
}

func lineList(wiring *bus.Wiring, args []string) any {
	offset, badOffset := strconv.ParseUint(args[0], 10, 64)
	limit, badLimit := strconv.ParseUint(args[1], 10, 64)
	if badOffset != nil || badLimit != nil || limit < 1 || limit > 1000 {
		return ErrorResponse{"bad offset or limit", "LIST offset limit, with a limit of 1 to 1000"}
	}
	counts, size := make([]uint64, wiring.Layout.Shards), 0
	for _, h := range status.Replicas(&wiring.Node, &wiring.Replicas) {
		if h.Role == "leader" {
			counts[h.Shard] = h.Users
		}
	}
	users := []userLine{}
	for _, part := range shard.PlanOffset(counts, offset, limit) {
		scanned := bus.OpenScan(&wiring.Replicas, part.Shard)
		_, at, err := listing.Start(wiring.Layout, scanned, &wire.Message{Shard: uint64(part.Shard), Offset: part.Offset,
			Limit: limit - uint64(len(users))})
		var records []wire.Record
		if err == nil {
			records, at, err = listing.Read(scanned.Scan, at, wire.PageBytes)
		}
		store.CloseScan(scanned.Scan)
		if err != nil {
			bus.ReportReadError(&wiring.Node, &wiring.Replicas, part.Shard, err, listing.IsCorrupt(scanned, err))
			return ErrorResponse{Error: err.Error()}
		}
		for _, r := range records {
			size += framing.EntryOverhead + len(r.ID) + len(r.Name) + len(r.Email)
			users = append(users, userLine{r.ID, r.Name, r.Email, r.Group, part.Shard, "", r.Epoch, r.LSN})
		}
		if at.Remaining > 0 || size > wire.MaxFrame {
			return ErrorResponse{fmt.Sprintf("more than %d bytes of users", wire.PageBytes), "a smaller limit"}
		}
	}
	return users
}

func lineLog(wiring *bus.Wiring, args []string) any {
	s, badShard := strconv.Atoi(args[0])
	lsn, badLSN := strconv.ParseUint(args[1], 10, 64)
	n, badCount := strconv.ParseUint(args[2], 10, 16)
	if badShard != nil || badLSN != nil || badCount != nil || s < 0 || s >= len(wiring.ByShard) ||
		wiring.ByShard[s] == nil ||
		n < 1 || n > 1000 || lsn < 1 {
		return ErrorResponse{"bad shard, LSN or number",
			"WAL shard lsn n: a shard held here (SHARDS lists them), an LSN from 1 on, 1 to 1000 entries"}
	}
	type logged struct {
		LSN     uint64 `json:"lsn"`
		Epoch   uint64 `json:"epoch"`
		Op      string `json:"op"`
		ID      string `json:"id"`
		Request string `json:"request"`
	}
	held := status.Replicas(&wiring.Node, &wiring.Replicas)
	h := held[slices.IndexFunc(held, func(h status.Replica) bool { return h.Shard == s })]
	if lsn > h.LSN {
		return ErrorResponse{Error: fmt.Sprintf("shard %d has no write with LSN %d yet: the last one here has %d", s,
			lsn, h.LSN)}
	}
	asks, found := make(chan walreader.Request, 1), make(chan walreader.Response, 1)
	go walreader.Run(&wiring.Node, &wiring.Storage, asks)
	asks <- walreader.Request{Shard: s, History: h.State.Log.History, First: lsn, Last: lsn + n - 1,
		MaxEntries: int(n), MaxBytes: 0, Reply: found}
	close(asks)
	answer := <-found
	if answer.Err != nil {
		return ErrorResponse{Error: answer.Err.Error()}
	}
	list := []logged{}
	for _, e := range answer.Entries {
		list = append(list, logged{e.LSN, e.Epoch, watch.OpNames[e.Result], e.ID, hex.EncodeToString(e.Request[:])})
	}
	return list
}

func lineConns(wiring *bus.Wiring, _ []string) any {
	reply := make(chan bus.ConnStats, 1)
	wiring.ConnStats <- reply
	list := (<-reply).Open
	most := min(len(list), 1000)
	return map[string]any{"open": len(list), "connections": list[:most]}
}

// lineDigest hashes keys and values of all users of a shard in order. Both replicas store equal bytes at equal
// positions.
func lineDigest(wiring *bus.Wiring, args []string) any {
	s, err := strconv.Atoi(args[0])
	if err != nil || s < 0 || s >= len(wiring.ByShard) || wiring.ByShard[s] == nil {
		return ErrorResponse{"bad shard", "DIGEST shard: a shard held here (SHARDS lists them)"}
	}

	began, scanned := time.Now(), bus.OpenScan(&wiring.Replicas, s)
	defer store.CloseScan(scanned.Scan)

	hash, found := xxhash.New(), store.Buckets{}
	meta, err := store.NewCursor(scanned.Scan)
	if err == nil {
		err = store.WalkScan(scanned.Scan, []byte{shard.UserPrefix}, func(key, value []byte) bool {
			_, _ = hash.Write(key) // a hash never fails
			_, _ = hash.Write(value)
			found[key[1]]++
			return true
		})
	}
	if err == nil && meta.Last == 0 && store.Total(found) > 0 && !scanned.Leads && !scanned.View.InSync {
		return ErrorResponse{fmt.Sprintf("shard %d is being refilled here", s), "a later retry"}
	}
	if err == nil {
		err = shard.CheckScan((*[256]uint64)(&meta.Counts), (*[256]uint64)(&found), 0, len(found))
	}
	if err != nil {
		bus.ReportReadError(&wiring.Node, &wiring.Replicas, s, err, listing.IsCorrupt(scanned, err))
		return ErrorResponse{Error: err.Error()}
	}
	if scanned.Corruption != "" {
		return ErrorResponse{Error: fmt.Sprintf("this node's data of shard %d is damaged: %s", s, scanned.Corruption)}
	}

	held := status.Replicas(&wiring.Node, &wiring.Replicas)
	h := held[slices.IndexFunc(held, func(h status.Replica) bool { return h.Shard == s })]
	return map[string]any{"shard": s, "role": h.Role, "users": store.Total(found), "epoch": h.Epoch, "lsn": meta.Last,
		"digest": strconv.FormatUint(hash.Sum64(), 16), "seconds": time.Since(began).Seconds()}
}

// tlsStatus is what STATUS says of this node's certificate, or of what is missing.
func tlsStatus(node *bus.Node) map[string]any {
	if !node.Certs.On() {
		return map[string]any{"on": false, "open": node.InsecureReason}
	}
	now := node.Certs.Now()
	return map[string]any{"on": true, "certificate": now.Who.String(), "serial": now.Leaf.SerialNumber.Text(16),
		"daysLeft": int(time.Until(now.Leaf.NotAfter) / (24 * time.Hour))}
}

// lineReady answers READY.
func lineReady(wiring *bus.Wiring, _ []string) any {
	p := shard.NodeStatus{Waiting: "it waits for its own data, or for the other nodes of a new cluster"}
	if wiring.Started {
		held, c := status.Replicas(&wiring.Node, &wiring.Replicas), bus.InspectViews(&wiring.Peers)
		p = status.Node(&wiring.Node, &wiring.Storage, &wiring.Peers, held, c)
	}
	checks := shard.NodeChecks(p)
	return status.Readiness{Node: wiring.Config.Name, Ready: shard.Ready(checks), Checks: status.CheckResults(checks)}
}

// linePurge responds to PURGE id.
func linePurge(wiring *bus.Wiring, args []string) any {
	if err := shard.CheckPurgeID(args[0]); err != nil {
		return ErrorResponse{err.Error(), "PURGE id"}
	}

	reply := make(chan bus.PurgeReport, 1)
	wiring.Purges.Requests <- bus.PurgeRequest{ID: args[0], Reply: reply}

	return <-reply
}
