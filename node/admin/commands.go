package admin

import (
	"tandem/node/bus"
	"tandem/node/status"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/readiness"
	"tandem/shard/space"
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
		list = append(list, viewResponse{Shard: s, Epoch: v.Epoch, Leader: leader, Backup: backup, InSync: v.InSync,
			Witness: witness})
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
		memtables := store.MemtableBytes(db, r.Shard) // first, so that a concurrent flush hides nothing
		files, _ := store.GarbageOf(db, r.Shard, 0)   // after an error, the stored size counts instead
		list[i].Bytes = store.ShardBytes(db, r.Shard) + r.Unwritten
		list[i].RawBytes = max(memtables+files.Bytes+r.Unwritten, list[i].Bytes)
	}

	return list
}

func handleConns(wiring *bus.Wiring, _ []string) any {
	list := bus.Query(wiring.ConnStats).Open

	shown := min(len(list), maxResults)
	return map[string]any{"open": len(list), "connections": list[:shown]}
}

func handleReady(wiring *bus.Wiring, _ []string) any {
	health := status.Starting(wiring)
	if wiring.Started {
		replicas := status.Replicas(&wiring.Node, &wiring.Replicas)
		views := bus.InspectViews(&wiring.Peers)
		health = status.Node(&wiring.Node, status.WireReadiness(wiring), replicas, views)
	}

	checks := readiness.NodeChecks(health)
	return status.Readiness{Node: wiring.Config.Name, Ready: readiness.Ready(checks), Checks: status.CheckResults(checks)}
}

// handlePurge starts a purge, or reports its progress if a purge with the given id was already requested.
func handlePurge(wiring *bus.Wiring, args []string) any {
	if err := space.CheckPurgeID(args[0]); err != nil {
		return ErrorResponse{err.Error(), "PURGE id"}
	}

	reply := make(chan bus.PurgeReport, 1)
	wiring.Purges.Requests <- bus.PurgeRequest{ID: args[0], Reply: reply}

	return <-reply
}
