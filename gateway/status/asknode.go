package status

import (
	"encoding/json"
	"fmt"
	"io"
	"time"

	"tandem/gateway/api"
	"tandem/wire/peer"
)

// nodeReport is what a node answers to the lines STATUS, SHARDS and REPAIR, or why it does not.
type nodeReport struct {
	Status  nodeStatus
	Shards  []heldReplica
	Repairs []nodeRepair
	Err     error
}

// nodeStatus is what is read of a node's STATUS.
type nodeStatus struct {
	Ready        bool
	Build        string
	Leads, Backs int
	Checks       []api.CheckResult
	Disk         api.DiskStatus
	TLS          struct{ Open string } // what strangers could do to it
	OneReplica   *api.OneReplicaStatus // nil in older releases
}

// heldReplica is what is read of a line of SHARDS.
type heldReplica struct {
	Shard           int
	Role            string
	LSN, Users, Lag uint64
	Error           string
	Stands          bool // it may not answer for its shard
	Scrubbed        time.Time
	Differs         string
}

// nodeRepair is what is read of a line of REPAIR.
type nodeRepair struct {
	Shard       int
	Done, ToGo  uint64
	SecondsLeft float64
}

// askNodes asks all nodes at once, by a connection of its own each, as a person would.
func askNodes(s survey) survey {
	replies := make([]chan nodeReport, len(s.monitor.router.Members))
	for i := range replies {
		replies[i] = make(chan nodeReport, 1)
		go askNode(s.monitor, i, replies[i])
	}
	s.reports = make([]nodeReport, len(replies))
	for i, reply := range replies {
		s.reports[i] = <-reply
	}
	return s
}

// askNode is a goroutine that asks a node for its lines.
func askNode(monitor *Monitor, node int, reply chan<- nodeReport) {
	r := nodeReport{}
	defer func() { reply <- r }()
	conn := peer.Reach(monitor.router.Names[node], askNodeFor, monitor.router.Members[node].Name, monitor.certs)
	if r.Err = conn.Err; r.Err != nil {
		return
	}
	defer conn.Raw.Close()
	_ = conn.Raw.SetDeadline(time.Now().Add(askNodeFor))
	if _, r.Err = io.WriteString(conn.Raw, "STATUS\nSHARDS\nREPAIR\n"); r.Err != nil {
		return
	}
	answers := json.NewDecoder(conn.In)
	for _, to := range []any{&r.Status, &r.Shards, &r.Repairs} {
		if err := answers.Decode(to); err != nil {
			r = nodeReport{Err: fmt.Errorf("its answer could not be read: %w", err)}
			return
		}
	}
}
