package admin

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"tandem/internal/proc"
	"tandem/router"
	"tandem/shard"
	"tandem/wire/api"
	"tandem/wire/peer"
	"tandem/wire/textapi"
)

// ward is what a gateway knows about three nodes. db-1 leads the only shard, and db-0 is its backup.
type ward struct {
	links     []api.NodeHealth
	reports   []nodeReport
	slowPaths uint64
}

func healthyWard() *ward {
	w := &ward{links: []api.NodeHealth{{Up: true}, {Up: true}, {Up: true}}}
	for i := range 3 {
		status := textapi.Status{Node: fmt.Sprint("db-", i), Ready: true}
		for other := range 3 {
			status.Peers = append(status.Peers, textapi.Peer{Node: fmt.Sprint("db-", other), Responds: other != i})
		}
		w.reports = append(w.reports, nodeReport{Status: status})
	}
	w.reports[0].Shards = []textapi.Replica{{Role: "backup", InSync: true}}
	w.reports[1].Shards = []textapi.Replica{{Role: "leader", InSync: true}}

	return w
}

// about returns what one node says about another.
func (w *ward) about(node, other int) *textapi.Peer { return &w.reports[node].Status.Peers[other] }

// cutOff makes db-1 unreachable for the gateway.
func (w *ward) cutOff() {
	w.links[1] = api.NodeHealth{Reason: "timeout"}
	w.reports[1] = nodeReport{Err: errors.New("timeout")}
}

func (w *ward) accuse(first, second string) { w.about(0, 1).Late, w.about(2, 1).Late = first, second }

func (w *ward) overview() api.Overview {
	set := &router.ViewSet{
		Topology: shard.Topology{Roster: peer.FoundingRoster([]proc.Member{{Name: "db-0"}, {Name: "db-1"}, {Name: "db-2"}})},
		Nodes:    []router.Node{{Name: "db-0"}, {Name: "db-1"}, {Name: "db-2"}},
		Views:    []shard.View{{Leader: 1, Backup: 0, InSync: true}},
	}
	o := api.Overview{Nodes: describeNodes(set, w.links, w.reports), Shards: describeShards(set, w.links, w.reports),
		Ring: []string{"db-0", "db-1", "db-2"}}
	addPeerReports(&o, set, w.links, peersIn(w.reports), w.slowPaths)
	addHealing(&o, w.reports)
	o.Health, o.Findings = diagnose(&o, CopySurvey{}, nil)

	return o
}

func TestStatusUsesWhatPeersReport(t *testing.T) {
	const one = "DEGRADED  1 problem"
	outOfSync := []textapi.Replica{{Role: "backup", NotServing: true}}

	for name, c := range map[string]struct {
		fault func(w *ward)
		want  []string
		never string
	}{
		"no fault": {func(*ward) {}, []string{"HEALTHY"}, "PROBLEMS"},
		"a straggler whose report is missing": {func(w *ward) { w.accuse("network", "disk"); w.cutOff() },
			[]string{one, "db-1 is suspect: it keeps being late for db-0, db-2, because its network", "3 to 24 s",
				"adding or draining another node waits", "nodes replace db-1"}, "dead"},
		"pauses": {func(w *ward) { w.accuse("network", "pauses") }, []string{one, "its process pauses"}, "network"},
		"a straggler that is kept out": {func(w *ward) {
			w.accuse("disk", "disk")
			w.reports[1].Status.Checks = []textapi.CheckResult{{Name: "shards", Reason: "it serves none"}}
			w.reports[0].Status.Healing = []textapi.Healing{{Node: "db-1", State: textapi.HealingPending, Sick: true}}
		}, []string{one, "its disk is slow", "healing begins", "cure db-1 before then"}, "catch"},
		"a straggler accuses another node": {func(w *ward) { w.accuse("disk", "disk"); w.about(1, 0).Late = "disk" },
			[]string{one, "db-1 is suspect"}, "db-0 is"},
		"two nodes accuse each other": {func(w *ward) { w.about(0, 1).Late, w.about(1, 0).Late = "network", "network" },
			[]string{one, "the link between db-0 and db-1"}, "suspect"},
		"only the gateway is cut off": {(*ward).cutOff,
			[]string{one, "this gateway cannot reach db-1, although db-0, db-2 can", "suspect  1", "0 not served"}, "dead"},
		"a backup that is out of sync relays": {func(w *ward) { w.cutOff(); w.reports[0].Shards = outOfSync },
			[]string{one, "0 not served"}, "dead"},
		"nobody hears the leader": {func(w *ward) {
			w.cutOff()
			w.reports[0].Shards = outOfSync
			w.about(0, 1).Responds, w.about(2, 1).Responds = false, false
		}, []string{"DOWN", "db-1 is dead"}, "although"},
		"the backup has no lease": {func(w *ward) { w.cutOff(); w.reports[0].Shards[0].NotServing = true },
			[]string{"DOWN"}, "dead"},
		"a slow path": {func(w *ward) { w.slowPaths = 1 << 1 },
			[]string{one, "the path between this gateway and db-1"}, "suspect"},
		"a slow path to a straggler": {func(w *ward) { w.slowPaths = 1 << 1; w.accuse("network", "") },
			[]string{one, "db-1 is suspect"}, "path"},
		"a black hole": {func(w *ward) { w.about(0, 1).DropsLargePackets, w.about(1, 0).DropsLargePackets = true, true },
			[]string{one, "large packets vanish between db-0 and db-1 to do: check the MTU"}, "suspect"},
	} {
		w := healthyWard()
		c.fault(w)
		text := unwrappedStatus(w.overview())

		for _, want := range c.want {
			if !strings.Contains(text, want) || strings.Contains(text, c.never) {
				t.Errorf("%s: want %q without %q in\n%s", name, want, c.never, text)
			}
		}
	}
}

func TestAnOperationWaitsForAStragglerUnlessItLeaves(t *testing.T) {
	accuser := memberReport{status: textapi.Status{Node: "db-0", Peers: []textapi.Peer{{Node: "db-1", Late: "disk"}}}}
	sick := describeNode(NodeSurvey{reports: []memberReport{accuser}}, textapi.Node{Name: "db-1"})
	facts := map[int]shardFacts{0: {leader: "db-0", leaderServes: true, lagging: "db-1"}}
	cluster := api.ClusterNodes{Shards: 1, Nodes: []api.ClusterNode{sick}, Ring: []string{"db-0", "db-1", "db-2", "db-3"},
		Operation: &api.NodeOperation{Waiting: "shard 0 is being repaired on db-1"}}

	reason, action := findStall(cluster, facts)
	if !strings.HasPrefix(reason, "db-1 keeps being late") || !strings.Contains(action, "nodes drain db-1") {
		t.Errorf("got the stall %q, and the advice %q", reason, action)
	}
	if got := shardProblems(cluster, facts)[0].Action; got != action {
		t.Errorf("got the advice %q for a removal, want %q", got, action)
	}

	cluster.Ring = []string{"db-0", "db-2", "db-3"}
	if reason, _ := findStall(cluster, facts); reason != "" {
		t.Errorf("got the stall %q for its own drain", reason)
	}
}

func TestAWaitingNodeIsOfferedAStragglersPlace(t *testing.T) {
	_, refusal := shard.Fits(shard.Greeting{Role: shard.RoleNode},
		shard.Greeting{Role: shard.RoleNode, Name: "db-3", Ring: shard.JoiningRing}, "")
	w := healthyWard()
	w.accuse("disk", "disk")
	w.reports[0].Status.Refused = map[string]string{"node db-3": refusal}

	got := fmt.Sprint(waitingNodeHints(nil, w.reports, w.overview().Nodes))
	if !strings.Contains(got, "nodes replace db-1 db-3=") || strings.Contains(got, "start") {
		t.Errorf("got %s", got)
	}
}
