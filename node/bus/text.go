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

// PeerQuery is a text command, and the value into which its response is decoded.
type PeerQuery struct {
	Command  string
	Response any
}

// QueryPeer returns a peer's response to STATUS. If that shows the expected member, it also runs the further queries.
func QueryPeer(wiring *Wiring, slot shard.Slot, further ...PeerQuery) (textapi.Status, error) {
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
	if malformed != nil {
		return status, malformed
	}

	for _, query := range further {
		_ = conn.Raw.SetDeadline(time.Now().Add(timeout))
		_, _ = io.WriteString(conn.Raw, query.Command+"\n")
		if err := lines.Decode(query.Response); err != nil {
			return status, err
		}
	}

	return status, nil
}
