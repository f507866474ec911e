package inspect

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"time"

	"github.com/google/uuid"

	"tandem/bench/inspect/frametext"
	"tandem/cli/dev"
	"tandem/internal/host"
	"tandem/internal/proc"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/certs"
	"tandem/wire/peer"
	"tandem/wire/textapi"
)

// ErrSession means that a connection to a node could not be established or was lost.
var ErrSession = errors.New("connection failed")

const (
	responseTimeout  = 5 * time.Second
	defaultDeadline  = time.Second // the time allowed for a write that specifies no deadline
	defaultListLimit = 10
)

// session is a connection to a node, on which this process acts as a gateway.
type session struct {
	Address     string
	Node        string // the node's name
	Layout      shard.Layout
	Raw         net.Conn
	In          *bufio.Reader
	Codec       wire.Codec
	ClockOffset int64 // the cluster's clock minus this machine's CLOCK_BOOTTIME, in nanoseconds
}

// openSession connects to a node and performs the handshake. Errors wrap ErrSession.
func openSession(address string) (session, error) {
	greeting, err := discoverGreeting(address)
	if err != nil {
		return session{}, fmt.Errorf("%w: %s: %w", ErrSession, address, err)
	}

	names := host.NewNames(address, host.AskNameServer)
	go host.RunNames(context.Background(), names)
	conn := peer.Dial(names, responseTimeout, func() shard.Greeting { return greeting }, "", certs.Source{})
	if conn.Err != nil {
		return session{}, fmt.Errorf("%w: %s: %w", ErrSession, address, conn.Err)
	}

	return session{
		Address:     address,
		Node:        conn.Theirs.Name,
		Layout:      shard.Layout{Nodes: len(greeting.Names), Shards: int(greeting.Shards)},
		Raw:         conn.Raw,
		In:          conn.In,
		Codec:       conn.Codec,
		ClockOffset: conn.Offset,
	}, nil
}

// discoverGreeting learns the cluster's configuration from a node's STATUS, and returns a handshake (a Greeting) that
// the node will accept.
func discoverGreeting(address string) (shard.Greeting, error) {
	line, err := dev.Query(address, "STATUS")
	if err != nil {
		return shard.Greeting{}, err
	}

	var status textapi.Status
	if err := json.Unmarshal([]byte(line), &status); err != nil {
		return shard.Greeting{}, err
	}
	if len(status.Ring) == 0 {
		return shard.Greeting{}, fmt.Errorf("the node's response to STATUS lists no nodes: %q", line)
	}

	return shard.Greeting{
		Least:   wire.Least,
		Most:    wire.Most,
		Cluster: status.Cluster,
		Role:    shard.RoleGateway,
		Name:    "bench-wire",
		Build:   "bench " + proc.Build(),
		Ring:    shard.RingHash(status.Ring),
		Names:   status.Ring,
		Shards:  uint64(status.Shards),
	}, nil
}

// optionalFields has, for each operation, the fields of a record that it sets only if their bit is in "fields".
var optionalFields = map[string]map[string]int{
	"update": {"name": shard.HasName, "email": shard.HasEmail, "group": shard.HasGroup,
		"attributes": shard.HasAttributes},
	"replace": {"created": shard.HasCreated},
}

// encodeRequest encodes a request as a frame. It first fills in the omitted fields that are tedious to work out by
// hand: the frame's request id, the user's shard, and the limit of a list or a search. For a write it also fills in
// the id that makes retries idempotent, the deadline, and the set of optional fields that the write sets.
func encodeRequest(s session, id uint64, request map[string]any) ([]byte, error) {
	defaults := map[string]any{frametext.KeyID: id}

	record, _ := request["record"].(map[string]any)
	userID, ok := record["id"].(string)
	if !ok {
		userID, _ = request["id"].(string)
	}
	if userID != "" {
		defaults["shard"], _ = shard.ShardOf(s.Layout, userID)
	}

	switch request[frametext.KeyKind] {
	case "list", "search":
		defaults["limit"] = defaultListLimit
	case "write":
		defaults["request"] = uuid.NewString()
		defaults["deadline"] = host.Clock() + s.ClockOffset + int64(defaultDeadline)

		changed := 0
		for name, bit := range optionalFields[fmt.Sprint(request["op"])] {
			if _, ok := record[name]; ok {
				changed |= bit
			}
		}
		defaults["fields"] = changed
	}

	maps.Copy(defaults, request)
	line, err := json.Marshal(defaults)
	if err != nil {
		return nil, err
	}
	return frametext.Make(s.Codec, line, true)
}

// received is a frame from a node or, if Err is set, the end of the connection.
type received struct {
	At      time.Time
	Node    string
	Body    []byte
	Message wire.Message // partly filled in if the frame is malformed
	Err     error
}

// receiveFrames sends each of a session's frames to out, until the connection ends.
func receiveFrames(s session, out chan<- received) {
	for {
		body, err := wire.ReadFrame(s.In, nil)
		r := received{At: time.Now(), Node: s.Node, Body: body, Err: err}
		_ = s.Codec.Decode(&r.Message, body) // frametext.Show reports any error when the frame is printed

		out <- r
		if err != nil {
			return
		}
	}
}
