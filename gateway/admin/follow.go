package admin

import (
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tandem/internal/host"
	"tandem/router"
	"tandem/shard"
	"tandem/wire/api"
)

// pollInterval is the pause between two surveys while an operation runs.
const pollInterval = 500 * time.Millisecond

// operationGauges are the metrics of the cluster's nodes and of the operation that changes them.
type operationGauges struct {
	running, remaining, idle prometheus.Gauge
	nodes                    *prometheus.GaugeVec
}

// FollowOperation starts a goroutine that tracks the running node operation until the process exits. It updates the
// metrics, and stores the operation in published, or nil while none runs.
func FollowOperation(cluster Cluster, registry prometheus.Registerer, published *atomic.Pointer[api.NodeOperation]) {
	g := operationGauges{
		running: prometheus.NewGauge(prometheus.GaugeOpts{Name: "tandem_resize_running",
			Help: "1 while a node is being added, drained or replaced, or a healing moves replicas."}),
		remaining: prometheus.NewGauge(prometheus.GaugeOpts{Name: "tandem_resize_replicas_remaining",
			Help: "Replicas that the running add, drain or replace operation has yet to move or repair."}),
		idle: prometheus.NewGauge(prometheus.GaugeOpts{Name: "tandem_resize_idle_seconds",
			Help: "Time since this gateway last saw the running add, drain or replace operation make progress."}),
		nodes: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tandem_cluster_nodes",
			Help: "Nodes of the cluster, by status: joining, active or leaving."}, []string{"status"}),
	}
	registry.MustRegister(g.running, g.remaining, g.idle, g.nodes)

	go followOperation(cluster, g, published)
}

// followOperation polls the nodes while an operation runs. Otherwise it only waits for the topology to change.
func followOperation(cluster Cluster, g operationGauges, published *atomic.Pointer[api.NodeOperation]) {
	var headway shard.Headway          // when the running operation last made progress
	var polled chan *api.NodeOperation // nil unless a poll is in flight

	for {
		set := cluster.Router.Views.Load()
		slots := set.Topology.Slots
		countNodes(g, slots)

		joining := shard.SlotAt(slots, shard.SlotWith(slots, shard.SlotJoining)).Name
		leaving := shard.SlotAt(slots, shard.SlotWith(slots, shard.SlotLeaving)).Name
		running := joining != "" || leaving != "" || isRebalancing(set)

		// Start afresh whenever the operation changes. The text in Headway.Operation serves only for this comparison.
		observed := shard.Headway{Operation: fmt.Sprint(running, slots, set.Topology.Ring), Left: math.Inf(1),
			At: host.Clock()}
		if observed.Operation != headway.Operation {
			headway = observed
			published.Store(nil)
			g.remaining.Set(0)
			g.idle.Set(0)
		}

		if running {
			g.running.Set(1)
		} else {
			g.running.Set(0)
			polled = nil
		}
		if running && polled == nil {
			polled = make(chan *api.NodeOperation, 1)
			go pollOperation(cluster, polled)
		}

		select {
		case <-set.Changed:
		case o := <-polled:
			polled = nil
			observed.At = host.Clock()
			// A report on another operation, or no report, does not count as progress.
			if o != nil && o.Joining == joining && o.Leaving == leaving {
				observed.Left = o.ReplicasLeft
				headway = shard.NoteHeadway(headway, observed)
				o.Idle = time.Duration(observed.At - headway.At)
				MarkIdle(o, o) // o is itself the followed operation
				published.Store(o)
				g.remaining.Set(float64(o.MovesLeft + o.Repairs))
			}
			g.idle.Set(time.Duration(observed.At - headway.At).Seconds())
		}
	}
}

// isRebalancing reports whether some replica must move, although no node joins or leaves. The gateway's topology omits
// the operation, but a node outside the ring is then one that was healed.
func isRebalancing(set *router.ViewSet) bool {
	t := set.Topology
	t.Operation.Healing = true

	return len(shard.Moves(&t, set.Views)) > 0
}

// pollOperation pauses, and then sends the running operation to result, or nil if no node reports one. It also
// renews a joining node's store if necessary, because that node may start long after the request that added it.
func pollOperation(cluster Cluster, result chan<- *api.NodeOperation) {
	time.Sleep(pollInterval)

	survey := SurveyNodes(cluster, Change{})
	if survey.Latest == nil {
		result <- nil
		return
	}

	if joiner, ok := removedJoiner(survey, survey.Latest); ok {
		renewJoiner(cluster, queryAddress(cluster, joiner.Name, joiner.Address))
	}

	result <- DescribeNodes(survey, survey.Latest).Operation
}

// countNodes sets the gauge of the nodes for each status.
func countNodes(g operationGauges, slots []shard.Slot) {
	var counts [len(shard.SlotStatusNames)]float64
	for _, slot := range slots {
		counts[slot.Status]++
	}

	for status := shard.SlotJoining; status <= shard.SlotLeaving; status++ {
		g.nodes.WithLabelValues(shard.SlotStatusNames[status]).Set(counts[status])
	}
}
