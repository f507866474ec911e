package admin

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"

	"tandem/gateway/router"
	"tandem/shard"
	"tandem/wire/certs"
	"tandem/wire/peer"
	"tandem/wire/textapi"
)

const (
	queryTimeout  = 400 * time.Millisecond // how long a node may take to accept a connection, and then to respond
	changeTimeout = textapi.ChangeTimeout + surveyTimeout
)

// The errors after which a node has certainly not run a command.
var (
	errNotSent  = errors.New("cannot connect")
	errRejected = errors.New("the node rejects the request")

	errUnknownCommand = fmt.Errorf("%w: unknown command", errRejected)
)

// Cluster is what is needed to reach the nodes' text ports.
type Cluster struct {
	Router *router.Router
	Certs  certs.Source
}

// usedSlots returns the slots that have a node.
func usedSlots(slots []shard.Slot) []shard.Slot {
	isEmpty := func(slot shard.Slot) bool { return slot.Status == shard.SlotEmpty }
	return slices.DeleteFunc(slices.Clone(slots), isEmpty)
}

// askEach calls ask for all slots concurrently, and returns the results in the order of the slots.
func askEach[T any](slots []shard.Slot, ask func(shard.Slot) T) []T {
	results := make([]T, len(slots))

	var asking sync.WaitGroup
	asking.Add(len(slots))
	for i, slot := range slots {
		go func() {
			defer asking.Done()
			results[i] = ask(slot)
		}()
	}
	asking.Wait()

	return results
}

// exchange sends commands to a node over a new connection, decodes the response to each into responses, and returns how
// many succeeded. A rejection with a code is a response, for the caller to handle.
func exchange(cluster Cluster, route peer.Route, timeout time.Duration, commands []string, responses ...any) (
	int, error) {
	slack := router.Slack(cluster.Router.Views.Load().Nodes)
	conn := peer.Reach(route.Names, min(timeout, surveyTimeout)+slack, route.Name, cluster.Certs)
	if conn.Err != nil {
		return 0, fmt.Errorf("%w: %w", errNotSent, conn.Err)
	}
	defer conn.Raw.Close()

	_ = conn.Raw.SetDeadline(time.Now().Add(timeout + slack))
	_, _ = io.WriteString(conn.Raw, strings.Join(commands, "\n")+"\n") // if this fails, so does the read
	lines := json.NewDecoder(conn.In)

	for i, command := range commands {
		var line json.RawMessage
		if err := lines.Decode(&line); err != nil {
			return i, fmt.Errorf("read the node's response: %w", err)
		}

		var rejection struct{ Error, Code string }
		_ = json.Unmarshal(line, &rejection) // fails for an array, which is no rejection
		switch unknown := lacksCommand(rejection.Error); {
		case unknown && command == listConstraints: // such a release has no constraints
		case unknown:
			return i, fmt.Errorf("%w %q", errUnknownCommand, strings.Fields(command)[0])
		case rejection.Error != "" && rejection.Code == "":
			return i, fmt.Errorf("%w: %s", errRejected, rejection.Error)
		}
		if err := json.Unmarshal(line, responses[i]); err != nil {
			return i, fmt.Errorf("decode the node's response: %w", err)
		}
	}

	return len(commands), nil
}

// expectedOccupant returns the identity that the named node must report in STATUS if it belongs to this cluster.
func expectedOccupant(cluster Cluster, name string) shard.Occupant {
	expected := shard.Occupant{Name: name, Cluster: cluster.Router.Config.Cluster, Shards: cluster.Router.Layout.Shards}
	if id := cluster.Router.Views.Load().Cluster; id != [16]byte{} {
		expected.Incarnation = uuid.UUID(id).String()
	}

	return expected
}

// nodeReport holds a node's responses to STATUS, SHARDS, REPAIR and UNIQUE LIST, or the reason why there are none.
type nodeReport struct {
	Status  textapi.Status
	Shards  []replicaStatus
	Repairs []repairStatus
	Unique  textapi.UniqueList
	Err     error

	ClockOffset *int64 // from clockOffset
}

// replicaStatus is an element of the SHARDS response.
type replicaStatus struct {
	Shard           int
	Role, Peer      string
	LSN, Users, Lag uint64
	Bytes, RawBytes uint64
	Error           string
	Stalled         bool `json:"stands"` // the replica is currently not allowed to serve its shard
	Recovering      bool // it is Stalled, but not stuck yet; false if the node runs a release that does not report it
	Scrubbed        time.Time
	Differs         string
	Epoch           uint64
	InSync          bool
	Building        map[string]float64

	// Releases without witnesses do not report these fields.
	Replication, Witness string
	Since                time.Time
	WhyAlone, NoTakeover string
}

// repairStatus is an element of the REPAIR response.
type repairStatus struct {
	Shard       int
	Done, ToGo  uint64
	SecondsLeft float64
	Snapshot    bool
	Waits       string
	NoRoom      *bool // nil if the node runs a release that does not report it
}

// queryNodes queries all nodes concurrently. It returns their reports indexed by node number, with an empty report for
// each unused number.
func queryNodes(monitor *Monitor, slots []shard.Slot) []nodeReport {
	reports := make([]nodeReport, shard.MaxNodes)
	copy(reports, askEach(slots, func(slot shard.Slot) nodeReport { return queryNode(monitor, slot) }))
	return reports
}

// queryNode queries one node over a new connection.
func queryNode(monitor *Monitor, slot shard.Slot) nodeReport {
	if slot.Status == shard.SlotEmpty {
		return nodeReport{}
	}

	commands := []string{"STATUS", "SHARDS", "REPAIR"}
	needed := len(commands) // the report is valid without the constraints
	if len(monitor.router.Views.Load().Constraints.List) > 0 {
		commands = append(commands, listConstraints)
	}

	var r nodeReport
	asked := time.Now()
	done, err := exchange(Cluster{monitor.router, monitor.certs}, peer.RouteTo(monitor.router.Book, slot), queryTimeout,
		commands, &r.Status, &r.Shards, &r.Repairs, &r.Unique)
	if done < needed {
		return nodeReport{Err: err}
	}
	r.ClockOffset = clockOffset(r.Status.Time, asked)

	return r
}
