package admin

import (
	"time"

	"github.com/google/uuid"

	"tandem/internal/delays"
	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/status"
	"tandem/node/store"
	"tandem/shard"
	"tandem/wire/certs"
	"tandem/wire/host"
)

// maxResults is the max number of users, WAL entries or connections in a response to LIST, WAL or CONNS.
const maxResults = 1000

func handlePing(wiring *bus.Wiring, _ []string) any {
	if !wiring.Started {
		return map[string]string{"answer": "WAITING", "node": wiring.Config.Name,
			"for": "its data to open, or the other nodes of a new cluster"}
	}

	return map[string]string{"answer": "PONG", "node": wiring.Config.Name}
}

func handleStatus(wiring *bus.Wiring, _ []string) any {
	replicas := status.Replicas(&wiring.Node, &wiring.Replicas)

	var leads, backs int
	var views []shard.View
	led := map[string]int{shard.ReplicationInSync: 0, shard.ReplicationWitnessed: 0, shard.ReplicationAlone: 0}
	errorCounts := map[string]int{}
	for _, r := range replicas {
		if r.Error != "" {
			errorCounts[r.Error]++
		}
		switch r.Role {
		case "leader":
			leads++
			led[r.Replication]++
		case "backup":
			backs++
		}
		if r.State.Known {
			views = append(views, r.State.View)
		}
	}

	rejected := bus.Query(wiring.Rejections)
	conns := bus.Query(wiring.ConnStats)
	served, _ := status.Totals(&wiring.Replicas)
	ring := ringNames(&wiring.Node)
	free, _ := store.DiskSpace(wiring.DB)

	fields := map[string]any{
		"node":            wiring.Config.Name,
		"cluster":         wiring.Config.Cluster,
		"store":           wiring.Identity.Store,
		"member":          wiring.Member,
		"started":         wiring.Started,
		"nodes":           len(ring),
		"shards":          wiring.Layout.Shards,
		"ring":            ring,
		"freeBytes":       free,
		"time":            time.Now().UTC(),
		"build":           wiring.Handshake.Build,
		"lease":           wiring.Config.Lease.String(),
		"grace":           wiring.Config.Grace.String(),
		"leads":           leads,
		"backs":           backs,
		"underReplicated": shard.UnderReplicated(views, wiring.Self),
		"replication":     led,
		"witness":         status.Witnessing(&wiring.Node, &wiring.Replicas),
		"served":          served,
		"refused":         rejected.Reasons,
		"errors":          errorCounts,
		"trouble":         errorCounts, // the first release's name for "errors"
		"logDropped":      wiring.Output.Dropped(),
		"tls":             tlsStatus(&wiring.Node),
		"connections": map[string]int{"open": len(conns.Open), "most": wiring.Config.MaxConnections,
			"closedUnread": conns.ClosedSlow},
		"unread": map[string]int{"bytes": len(wiring.Buffered) * bus.BufferUnit,
			"most": cap(wiring.Buffered) * bus.BufferUnit, "pages": len(wiring.Pages), "pagesMost": cap(wiring.Pages)},
	}
	if handshake := bus.Handshake(&wiring.Node); handshake.Incarnation != [16]byte{} {
		fields["incarnation"] = uuid.UUID(handshake.Incarnation)
	}
	if wiring.Config.Zone != "" {
		fields["zone"] = wiring.Config.Zone
	}
	if wiring.Opening { // these fields come from the store
		fields["opening"] = true
		for _, unknown := range []string{"store", "member", "freeBytes"} {
			delete(fields, unknown)
		}
	}
	if !wiring.Started {
		health := status.Starting(&wiring.Node)
		fields["ready"] = false
		fields["cause"] = shard.CauseOf(health)
		fields["checks"] = status.CheckResults(shard.NodeChecks(health))
		return fields
	}

	raft := bus.InspectViews(&wiring.Peers)
	health := status.Node(&wiring.Node, &wiring.Storage, &wiring.Peers, replicas, raft)
	checks := shard.NodeChecks(health)

	fields["ready"] = shard.Ready(checks)
	fields["cause"] = shard.CauseOf(health)
	fields["removed"] = hasLeft(wiring)
	if wiring.Handshake.LeftOut {
		fields["leftOut"] = []string{wiring.Config.Name}
		fields["forked"] = wiring.Forked
	} else if vacant := bus.Vacant(&wiring.Node); vacant != nil {
		fields["leftOut"] = vacant
	}
	fields["checks"] = status.CheckResults(checks)
	fields["raft"] = map[string]any{"leader": bus.NodeName(&wiring.Node, shard.NodeOf(raft.Lead)), "term": raft.Term,
		"index": raft.State.Index, "silent": raft.Unhealthy}
	fields["repairs"] = len(status.Repairs(&wiring.Node, replicas))
	fields["disk"] = status.QueryDisk(&wiring.Storage)
	fields["cpu"] = wiring.CPU.Load()
	fields["usage"] = status.ProcessUsage()
	fields["delays"] = map[string][]int64{
		"cpuSecondsAgo":  delays.SecondsAgo(*wiring.CPUWaits.Load(), time.Now()),
		"diskSecondsAgo": delays.SecondsAgo(bus.Query(wiring.DiskStats).SlowSyncs, time.Now()),
	}
	fields["oneReplica"] = bus.QueryOneReplica(&wiring.Node)
	if last := wiring.Standstill.Load(); last.By > 0 {
		fields["clockStood"] = map[string]int64{"milliseconds": last.By / 1e6, "secondsAgo": (host.Clock() - last.At) / 1e9}
	}
	if stores := *wiring.FormerStores.Load(); len(stores) > 0 {
		fields["formerStores"] = stores
	}
	if aside := *wiring.Aside.Load(); len(aside) > 0 {
		fields["setAside"] = aside
	}
	if state := raft.State; state.Topology.Zones != nil && raft.Learnt {
		fields["placement"] = describePlacement(withTopology(&wiring.Node, state))
	}
	if list := *wiring.Healing.Load(); len(list) > 0 {
		fields["healing"] = list
	}
	fields["room"] = bus.Room(&wiring.Storage)
	fields["purge"] = bus.QueryPurgeStatus(&wiring.Storage)

	settings := config.Shared(wiring.Config)
	if wiring.Founded { // an existing cluster ignores the flag
		settings["indexes"] = config.FirstIndexes(wiring.Config)
	}
	fields["settings"] = settings

	if wiring.Retention.For > 0 {
		var bytes uint64
		for _, log := range *wiring.EventLogs.Load() {
			bytes += log.Bytes
		}
		fields["events"] = map[string]any{"retention": wiring.Config.EventRetention, "bytes": bytes,
			"maxBytes": wiring.Retention.MaxBytes, "room": bus.Room(&wiring.Storage)}
	}

	return fields
}

func handleRepair(wiring *bus.Wiring, _ []string) any {
	replicas := status.Replicas(&wiring.Node, &wiring.Replicas)
	return status.Repairs(&wiring.Node, replicas)
}

func handleView(wiring *bus.Wiring, _ []string) any {
	type viewResponse struct {
		Shard   int    `json:"shard"`
		Epoch   uint64 `json:"epoch"`
		Leader  string `json:"leader"`
		Backup  string `json:"backup"`
		InSync  bool   `json:"inSync"`
		Witness string `json:"witness,omitempty"`
	}

	list := []viewResponse{}
	for s, v := range bus.InspectViews(&wiring.Peers).State.Views {
		leader, backup := bus.NodeName(&wiring.Node, v.Leader), bus.NodeName(&wiring.Node, v.Backup)
		witness := ""
		if shard.Witnessed(v) {
			witness = bus.NodeName(&wiring.Node, v.Witness.Node)
		}
		list = append(list, viewResponse{s, v.Epoch, leader, backup, v.InSync, witness})
	}

	return list
}

func handleShards(wiring *bus.Wiring, _ []string) any {
	list := append(status.Replicas(&wiring.Node, &wiring.Replicas), status.Learners(&wiring.Replicas)...)
	return withSizes(wiring.DB, list)
}

// withSizes sets the sizes of the replicas in list, and returns it.
func withSizes(db store.DB, list []status.Replica) []status.Replica {
	for i, r := range list {
		files, _ := store.GarbageOf(db, r.Shard, 0) // after an error, the stored size counts instead
		list[i].Bytes = store.ShardBytes(db, r.Shard) + r.Unwritten
		list[i].RawBytes = max(files.Bytes+r.Unwritten, list[i].Bytes)
	}

	return list
}

func handleConns(wiring *bus.Wiring, _ []string) any {
	list := bus.Query(wiring.ConnStats).Open

	shown := min(len(list), maxResults)
	return map[string]any{"open": len(list), "connections": list[:shown]}
}

// tlsStatus describes the node's certificate, or why TLS is off.
func tlsStatus(node *bus.Node) map[string]any {
	if !node.Certs.On() {
		return map[string]any{"on": false, "open": node.InsecureReason}
	}

	cert := node.Certs.Now()
	return map[string]any{"on": true, "certificate": cert.Who.String(), "serial": cert.Leaf.SerialNumber.Text(16),
		"daysLeft": int(time.Until(cert.Leaf.NotAfter) / (24 * time.Hour)), "expires": certs.Expiries(node.Certs, nil)}
}

func handleReady(wiring *bus.Wiring, _ []string) any {
	health := status.Starting(&wiring.Node)
	if wiring.Started {
		replicas := status.Replicas(&wiring.Node, &wiring.Replicas)
		views := bus.InspectViews(&wiring.Peers)
		health = status.Node(&wiring.Node, &wiring.Storage, &wiring.Peers, replicas, views)
	}

	checks := shard.NodeChecks(health)
	return status.Readiness{Node: wiring.Config.Name, Ready: shard.Ready(checks), Checks: status.CheckResults(checks)}
}

// handlePurge starts a purge, or reports its progress if a purge with the given id was already requested.
func handlePurge(wiring *bus.Wiring, args []string) any {
	if err := shard.CheckPurgeID(args[0]); err != nil {
		return ErrorResponse{err.Error(), "PURGE id"}
	}

	reply := make(chan bus.PurgeReport, 1)
	wiring.Purges.Requests <- bus.PurgeRequest{ID: args[0], Reply: reply}

	return <-reply
}

// ringNames returns the names of the nodes in ring order, as it will be after any running operation.
func ringNames(node *bus.Node) []string {
	t := &node.State.Load().Topology
	if t.Revision == 0 {
		return node.Handshake.Names
	}

	var names []string
	for _, n := range shard.Unhealed(*t).Ring {
		names = append(names, t.Slots[n].Name)
	}

	return names
}
