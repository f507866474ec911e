package bus

import (
	"encoding/json"
	"errors"
	"io"
	"time"

	"tandem/shard"
	"tandem/wire/peer"
	"tandem/wire/textapi"
)

// textTimeout is how long another node may take to accept a connection, and then to respond.
const textTimeout = time.Second

var errNotPeer = errors.New("the process at its address is not that member of the cluster")

// QueryPeer returns a peer's response to STATUS. Unless shards is nil, it also decodes the response to SHARDS into it.
func QueryPeer(wiring *Wiring, slot shard.Slot, shards any) (textapi.Status, error) {
	route := peer.RouteTo(wiring.Book, slot)
	timeout := textTimeout + Allow(ReadOnly(wiring.Leases.Lag), 1, 0)
	conn := peer.Reach(route.Names, timeout, slot.Name, wiring.Certs)
	if conn.Err != nil {
		peer.RouteFailed(wiring.Book, route)
		return textapi.Status{}, conn.Err
	}
	defer conn.Raw.Close()

	_ = conn.Raw.SetDeadline(time.Now().Add(timeout))
	_, _ = io.WriteString(conn.Raw, "STATUS\n") // if this fails, so does the read
	lines := json.NewDecoder(conn.In)

	var line json.RawMessage
	if err := lines.Decode(&line); err != nil {
		peer.RouteFailed(wiring.Book, route)
		return textapi.Status{}, err
	}

	var status textapi.Status
	malformed := json.Unmarshal(line, &status) // a response that is no status names no node
	sameCluster := status.Cluster == wiring.Config.Cluster && status.Shards == wiring.Layout.Shards
	if status.Node != slot.Name || !sameCluster || textapi.IsRemoved(&status) {
		peer.RouteFailed(wiring.Book, route)
		return textapi.Status{}, errNotPeer
	}
	if malformed != nil || shards == nil {
		return status, malformed
	}

	_, _ = io.WriteString(conn.Raw, "SHARDS\n")
	return status, lines.Decode(shards)
}
