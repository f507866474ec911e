package status

import (
	"encoding/json"
	"fmt"
	"time"

	"tandem/gateway/api"
	"tandem/shard"
	"tandem/wire/peer"
)

const (
	// purgeUnreachable is the state of a node that did not respond.
	purgeUnreachable = "unreachable"

	// purgeTimeout is how long a node may take to accept a connection, and then to respond.
	purgeTimeout = 2 * time.Second
)

// Purge sends PURGE to all nodes concurrently, and returns the progress that each reports.
func Purge(monitor *Monitor, id string) api.ClusterPurge {
	replies := make([]chan api.NodePurge, len(monitor.router.Members))
	for i := range replies {
		replies[i] = make(chan api.NodePurge, 1)
		go purgeNode(monitor, i, id, replies[i])
	}

	all := api.ClusterPurge{}
	for _, reply := range replies {
		all.Nodes = append(all.Nodes, <-reply)
	}

	return all
}

// purgeNode sends PURGE to one node, and sends the progress that the node reports to reply.
func purgeNode(monitor *Monitor, node int, id string, reply chan<- api.NodePurge) {
	name := monitor.router.Members[node].Name

	conn := peer.Reach(monitor.router.Names[node], purgeTimeout, name, monitor.certs)
	if conn.Err != nil {
		reply <- api.NodePurge{Name: name, State: purgeUnreachable, Detail: conn.Err.Error()}
		return
	}
	defer conn.Raw.Close()

	var line struct {
		api.NodePurge
		Error string
	}

	_ = conn.Raw.SetDeadline(time.Now().Add(purgeTimeout))
	_, err := fmt.Fprintln(conn.Raw, "PURGE", id)
	if err == nil {
		err = json.NewDecoder(conn.In).Decode(&line)
	}

	switch {
	case err != nil:
		reply <- api.NodePurge{Name: name, State: purgeUnreachable, Detail: err.Error()}
	case line.State == "": // the node has not opened its data yet, or its release has no PURGE
		reply <- api.NodePurge{Name: name, State: shard.PurgeFailed, Detail: "the node rejects the request: " + line.Error}
	default:
		line.Name = name
		reply <- line.NodePurge
	}
}
