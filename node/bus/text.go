package bus

import (
	"encoding/json"
	"errors"
	"io"
	"time"

	"tandem/shard"
	"tandem/wire/peer"
)

// textTimeout is how long another node may take to accept a connection, and then to respond.
const textTimeout = time.Second

var errNotPeer = errors.New("the process at its address is not that member of the cluster")

// QueryPeer decodes a peer's response to STATUS into status and, unless shards is nil, that to SHARDS into shards.
func QueryPeer(wiring *Wiring, slot shard.Slot, status, shards any) error {
	route := peer.RouteTo(wiring.Book, slot)
	conn := peer.Reach(route.Names, textTimeout, slot.Name, wiring.Certs)
	if conn.Err != nil {
		peer.RouteFailed(wiring.Book, route)
		return conn.Err
	}
	defer conn.Raw.Close()

	_ = conn.Raw.SetDeadline(time.Now().Add(textTimeout))
	_, _ = io.WriteString(conn.Raw, "STATUS\n") // if this fails, so does the read
	lines := json.NewDecoder(conn.In)

	var line json.RawMessage
	var found struct {
		Node, Cluster string
		Shards        int
		Removed       bool
	}
	err := lines.Decode(&line)
	_ = json.Unmarshal(line, &found) // any other response names no node
	sameCluster := found.Cluster == wiring.Config.Cluster && found.Shards == wiring.Layout.Shards
	if err == nil && (found.Node != slot.Name || !sameCluster || found.Removed) {
		err = errNotPeer
	}
	if err != nil {
		peer.RouteFailed(wiring.Book, route)
		return err
	}

	if shards != nil {
		_, _ = io.WriteString(conn.Raw, "SHARDS\n")
		err = lines.Decode(shards)
	}

	return errors.Join(err, json.Unmarshal(line, status))
}
