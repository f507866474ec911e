package status

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"tandem/node/bus"
	"tandem/node/watch"
	"tandem/shard"
	"tandem/shard/replica"
)

// Readiness is the response to READY.
type Readiness struct {
	Node   string        `json:"node"`
	Ready  bool          `json:"ready"`
	Checks []CheckResult `json:"checks"`
}

// CheckResult is the result of one check, in the format of the gateway's /readyz.
type CheckResult struct {
	Name   string `json:"name"`
	OK     bool   `json:"ok"`
	Reason string `json:"reason,omitempty"`
}

// CheckResults converts checks to their JSON form.
func CheckResults(checks []shard.Check) []CheckResult {
	all := make([]CheckResult, len(checks))
	for i, c := range checks {
		all[i] = CheckResult{c.Name, c.Reason == "", c.Reason}
	}
	return all
}

// Node collects the inputs of the readiness checks.
func Node(node *bus.Node, storage *bus.Storage, peers *bus.Peers, held []Replica, c bus.ViewsReport) shard.NodeStatus {
	reply := make(chan bus.Rejections, 1)
	peers.Rejections <- reply
	refused := <-reply
	p := shard.NodeStatus{Leader: c.Lead != 0, Joins: !slices.Contains(c.State.Members, node.Member),
		Silent: cmp.Or(c.Unhealthy, DiskHang(storage)), Refused: refused.Reasons, Replaced: refused.Replaced}
	for _, h := range held {
		p.Learnt = p.Learnt || h.State.Known
		p.NotServing = append(p.NotServing, replica.NotServing(&h.State, h.now))
		if r := &h.State; r.Damage.Reason != "" && r.Known {
			leads := r.View.Leader == node.Self
			p.Damaged = append(p.Damaged, shard.DamagedCopy{Shard: h.Shard, Peer: r.Peer, PeerUp: r.Stream.Number != 0,
				Leads: leads, InSync: r.View.InSync, For: h.now - r.Damage.At})
		}
	}
	return p
}

// healthEvery is how often a node looks whether it is ready.
const healthEvery = 500 * time.Millisecond

// RunReadiness polls the readiness checks and publishes the result for pongs. It logs a change once two polls agree.
func RunReadiness(node *bus.Node, handles *bus.Replicas, storage *bus.Storage, peers *bus.Peers) {
	said, known := "", ""
	ticks := time.NewTicker(healthEvery)
	for range ticks.C {
		held, c := Replicas(node, handles), bus.InspectViews(peers)
		checks := shard.NodeChecks(Node(node, storage, peers, held, c))
		reasons := []string{}
		for _, check := range checks {
			if check.Reason != "" {
				reasons = append(reasons, check.Name+": "+check.Reason)
			}
		}
		lacks := strings.Join(reasons, "; ")
		<-node.FailingChecks
		node.FailingChecks <- lacks
		if lacks == known && lacks != said {
			line := healthEvent{watch.Header{At: time.Now(), Event: "health"}, lacks}
			watch.Publish(&node.Events, watch.Event{Shard: -1, Line: line})
		}
		switch settled := lacks == known; {
		case settled && lacks != said && lacks != "":
			level := slog.LevelWarn
			if shard.AwaitsOperator(checks) {
				level = slog.LevelError
			}
			node.Log.Log(context.Background(), level, "readiness checks are failing", "ready",
				shard.Ready(checks), "reason", lacks)
			said = lacks
		case settled && lacks != said:
			node.Log.Info("all readiness checks pass")
			said = lacks
		}
		known = lacks
	}
}

// healthEvent is what the node lacks from now on to be ready, "" if nothing.
type healthEvent struct {
	watch.Header
	Lacks string `json:"lacks"`
}
