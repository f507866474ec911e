package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"tandem/shard"
	"tandem/wire/peer"
)

const (
	purgePath = "/purge/:id"

	// purgeUnreachable is the state of a node that did not respond.
	purgeUnreachable = "unreachable"

	// askPurgeFor is how long a node may take to accept a connection, and then to respond.
	askPurgeFor = 2 * time.Second
)

// clusterPurge is the response to PUT /purge/{id}.
type clusterPurge struct {
	Nodes []nodePurge `json:"nodes"`
}

// nodePurge is how far a purge is on one node.
type nodePurge struct {
	Name       string   `json:"name"`
	State      string   `json:"state"`
	Detail     string   `json:"detail,omitempty"`
	NotCovered []string `json:"notCovered,omitempty"`
}

// servePurge handles PUT /purge/{id}. Each node starts a purge when it first sees the id, and reports its progress
// after that. So the gateway keeps no state, and a node that restarts begins again with the next request.
func servePurge(wiring *wiring, c *call) response {
	if err := shard.CheckPurgeID(c.id); err != nil {
		return problem(http.StatusBadRequest, err.Error(), nil)
	}

	replies := make([]chan nodePurge, len(wiring.Members))
	for i := range replies {
		replies[i] = make(chan nodePurge, 1)
		go askPurge(wiring, i, c.id, replies[i])
	}

	all := clusterPurge{}
	for _, reply := range replies {
		all.Nodes = append(all.Nodes, <-reply)
	}

	body, _ := json.Marshal(all) // it has only strings

	return response{status: http.StatusOK, body: append(body, '\n')}
}

// askPurge is a goroutine that sends PURGE to one node.
func askPurge(wiring *wiring, node int, id string, reply chan<- nodePurge) {
	name := wiring.Members[node].Name

	conn := peer.Reach(wiring.Names[node], askPurgeFor, name, wiring.Certs)
	if conn.Err != nil {
		reply <- nodePurge{Name: name, State: purgeUnreachable, Detail: conn.Err.Error()}
		return
	}
	defer conn.Raw.Close()

	var line struct {
		nodePurge
		Error string
	}

	_ = conn.Raw.SetDeadline(time.Now().Add(askPurgeFor))
	_, err := fmt.Fprintln(conn.Raw, "PURGE", id)
	if err == nil {
		err = json.NewDecoder(conn.In).Decode(&line)
	}

	switch {
	case err != nil:
		reply <- nodePurge{Name: name, State: purgeUnreachable, Detail: err.Error()}
	case line.State == "": // it has not opened its data yet, or is of a release without purges
		reply <- nodePurge{Name: name, State: shard.PurgeFailed, Detail: "the node rejects the request: " + line.Error}
	default:
		line.Name = name
		reply <- line.nodePurge
	}
}
