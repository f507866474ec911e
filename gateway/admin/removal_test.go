package admin

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"tandem/gateway/gatewaytest/fake"
	"tandem/gateway/metrics"
	"tandem/internal/delays"
	"tandem/internal/proc"
	"tandem/router"
	"tandem/shard"
	"tandem/wire/api"
	"tandem/wire/peer"
	"tandem/wire/textapi"
)

// patient configures a router whose queries of the nodes outlast a stall of this machine.
var patient = router.Config{Cluster: "tandem", DialTimeout: fake.MaxWait}

// removalRig is a healthy cluster of three nodes, and the node db-3, which has nothing. db-0 leads the shards 0 and 3,
// and db-1 is their backup.
type removalRig struct {
	cluster Cluster
	nodes   []fake.TextPort
	fourth  fake.TextPort
}

// newRemovalRig returns a rig in which db-3 is leaving, or has been seen to leave.
func newRemovalRig(t *testing.T, leaving bool) removalRig {
	nodes, state := fake.StartTextCluster(t)
	fourth := fake.StartTextPort(t, "db-3")
	status := textapi.Status{Node: "db-3", Removed: new(!leaving)}
	fake.SetScript(fake.Script{"COPIES": copiesOf(), "SHARDS": nil, "STATUS": status}, fourth)

	set := router.ViewSet{}
	set.Topology.Roster = peer.FoundingRoster([]proc.Member{nodes[0].Member, nodes[1].Member, nodes[2].Member})
	slot := shard.Slot{Name: "db-3", Address: fourth.Address, Status: shard.SlotLeaving}
	if leaving {
		set.Topology.Slots = append(set.Topology.Slots, slot)
		state.Nodes = append(state.Nodes, textapi.Node{Name: "db-3", Status: "leaving", Member: true})
		state.Operation = &textapi.Operation{Kind: "drain", Leaving: "db-3", Waiting: "the general text"}
		fake.SetScript(fake.Script{"NODES": state}, nodes...)
	} else {
		set.Removed = []shard.Slot{slot}
	}

	r := &router.Router{Config: patient, Layout: shard.Layout{Nodes: 3, Shards: fake.TextShards},
		Book: peer.OpenBook(nil, nil), Views: router.NewViews(set)}

	return removalRig{Cluster{Router: r}, nodes, fourth}
}

// copiesOf returns the response to COPIES of a node that has the given shards.
func copiesOf(shards ...int) textapi.Copies {
	all := textapi.Copies{Dir: "data"}
	for range fake.TextShards {
		all.Copies = append(all.Copies, shard.KnownCopy{Health: shard.CopyIntact})
	}
	for _, s := range shards {
		all.Copies[s].At.LSN = 1
	}

	return all
}

// changeShard sets a key in a node's report on its replica of shard 3.
func changeShard(node fake.TextPort, key string, value any) {
	replicas := (*node.Script.Load())["SHARDS"].([]map[string]any)
	for _, replica := range replicas {
		if replica["shard"] == 3 {
			replica[key] = value
		}
	}
	fake.SetScript(fake.Script{"SHARDS": replicas}, node)
}

func stopLeader(r removalRig) { changeShard(r.nodes[0], "stands", true) }

func loseBackup(r removalRig) {
	changeShard(r.nodes[0], "inSync", false)
	changeShard(r.nodes[0], "peer", "db-1")
	r.nodes[1].Listener.Close()
}

func responding(command string, response any) func(removalRig) {
	return func(r removalRig) { fake.SetScript(fake.Script{command: response}, r.fourth) }
}

func withAside(c textapi.AsideCopy) func(removalRig) {
	return responding("STATUS", textapi.Status{Node: "db-3", Removed: new(true), SetAside: []textapi.AsideCopy{c}})
}

func TestARemovedNodesDirectoryIsDeletableOnlyIfNothingNeedsIt(t *testing.T) {
	stop := func(r removalRig) { r.fourth.Listener.Close() }
	witnessed := copiesOf()
	witnessed.Copies[2].Suffix.LSN = 7
	formerStore := textapi.Status{Node: "db-3", Removed: new(true), FormerStores: []string{"x"}}

	for name, c := range map[string]struct {
		arrange func(removalRig)
		want    string // in the reasons; "" if there must be none
	}{
		"healthy":                      {func(removalRig) {}, ""},
		"stopped":                      {stop, "does not say what it has"},
		"a leftover":                   {withAside(textapi.AsideCopy{Leftover: true}), ""},
		"a leftover without an answer": {withAside(textapi.AsideCopy{Leftover: true, Needed: true}), "a dropped copy"},
		"its address is taken":         {responding("STATUS", textapi.Status{Node: "db-4", Removed: new(true)}), "another process"},
		"its name is taken":            {responding("STATUS", textapi.Status{Node: "db-3"}), "does not say that it was removed"},
		"a suffix":                     {responding("COPIES", witnessed), "witnessed writes to shards 2"},

		"unserved":             {stopLeader, "shard 3 is not served follow"},
		"stopped and unserved": {func(r removalRig) { stop(r); stopLeader(r) }, "shard 3 is not served follow"},
		"a corrupt backup":     {func(r removalRig) { changeShard(r.nodes[1], "stands", true) }, "from two replicas"},
		"a dead backup":        {func(r removalRig) { r.nodes[1].Listener.Close() }, "shard 0 is not served from two"},
		"differing replicas":   {func(r removalRig) { changeShard(r.nodes[1], "differs", "x") }, "shard 3 differ"},
		"copies":               {responding("COPIES", copiesOf(1, 4)), "former copies of shards 1 4"},
		"a dropped copy":       {withAside(textapi.AsideCopy{Path: "dropped"}), "export dropped FILE"},
		"lost writes":          {withAside(textapi.AsideCopy{LostWrites: true}), "lost acknowledged writes"},
		"a former store":       {responding("STATUS", formerStore), "a former store"},
		"a rejection":          {responding("COPIES", map[string]string{"error": "still starting"}), "does not say"},
	} {
		r := newRemovalRig(t, false)
		c.arrange(r)

		survey := SurveyNodes(r.cluster, Change{})
		if n := r.fourth.Accepted.Load(); n != 0 {
			t.Errorf("%s: the list of nodes made %d connections to a removed node", name, n)
		}
		got := JudgeRemoved(survey, DescribeNodes(survey, survey.Latest))
		if len(got) != 1 || got[0].Deletable != (c.want == "") || !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("%s: got %v, want the reason %q", name, got, c.want)
		}
		if strings.Contains(fmt.Sprint(got), "delete its") {
			t.Errorf("%s: got %v, which advises deleting the directory", name, got)
		}
	}
}

func TestARemovalSaysWhatItWaitsFor(t *testing.T) {
	keeps := responding("COPIES", copiesOf(3))
	leadsNothing := func(r removalRig) { // db-1 is dead, and db-2 has taken over
		loseBackup(r)
		fake.SetScript(fake.Script{"SHARDS": []textapi.Replica{{Shard: 1, Role: "leader"}, {Shard: 2, Role: "leader"},
			{Shard: 4, Role: "leader"}, {Shard: 5, Role: "leader"}}}, r.nodes[2])
	}

	for name, c := range map[string]struct {
		arrange         []func(removalRig)
		waiting, action string
	}{
		"an ordinary wait":   {[]func(removalRig){keeps}, "the general text", "fix the problems"},
		"beside a dead node": {[]func(removalRig){leadsNothing}, "the general text", "start db-1"},
		"unserved": {[]func(removalRig){stopLeader}, "db-3 cannot be removed while shard 3 is not served",
			followStatus},
		"a kept copy": {[]func(removalRig){keeps, leadsNothing},
			"db-3 keeps its copy while shard 3 is not served from two replicas in sync", "start db-1; if it is gone"},
	} {
		r := newRemovalRig(t, true)
		for _, arrange := range c.arrange {
			arrange(r)
		}

		survey := SurveyNodes(r.cluster, Change{})
		o := DescribeNodes(survey, survey.Latest).Operation
		if o.Waiting != c.waiting || o.Stalled != "" {
			t.Errorf("%s: got the wait %q and the stall %q, want only the wait %q", name, o.Waiting, o.Stalled, c.waiting)
		}

		MarkIdle(o, &api.NodeOperation{Leaving: "db-3", Idle: stalledAfter})
		if !strings.HasSuffix(o.Stalled, c.waiting) || !strings.HasPrefix(o.Action, c.action) {
			t.Errorf("%s: got the stall %q with the advice %q, want %q", name, o.Stalled, o.Action, c.action)
		}
	}
}

func TestASurveyOfCopiesIncludesANodeThatWasSeenToLeave(t *testing.T) {
	r := newRemovalRig(t, false)
	responding("COPIES", copiesOf(2))(r)
	withAside(textapi.AsideCopy{Shard: 5})(r)

	got := strings.Join(RemovedNodeHints(SurveyCopies(r.cluster, nil), false), "\n")
	for _, want := range []string{"db-3 has former copies of shards 2,", "db-3 has a dropped copy of shard 5"} {
		if !strings.Contains(got, want) {
			t.Errorf("got the hints %q, want %q", got, want)
		}
	}
}

// monitorAtRisk returns a monitor, not yet running, of a cluster whose shard is out of sync.
func monitorAtRisk(t *testing.T) (*Monitor, removalRig) {
	r := newRemovalRig(t, true)
	for _, n := range append(r.nodes, r.fourth) {
		status := textapi.Status{Node: n.Name, Started: true}
		if n.Name == "db-2" {
			status.FormerStores = []string{"old"}
		}
		fake.SetScript(fake.Script{"STATUS": status, "REPAIR": nil, "COPIES": copiesOf(0)}, n)
	}
	set := router.CurrentViews(r.cluster.Router.Views)
	set.Views, set.Nodes = []shard.View{{Leader: 0, Backup: 1}}, make([]router.Node, shard.MaxNodes)
	for i, slot := range set.Topology.Slots {
		set.Nodes[i].Name = slot.Name
	}
	r.cluster.Router.Views.Store(&set)

	monitor := &Monitor{router: r.cluster.Router, metrics: metrics.New(), late: &atomic.Pointer[delays.Log]{}}
	monitor.late.Store(&delays.Log{})

	return monitor, r
}

func TestTheStatusSaysWhatToKeepWhileAShardIsAtRisk(t *testing.T) {
	monitor, _ := monitorAtRisk(t)
	got := strings.Join(buildOverview(monitor).Hints, "\n")
	if !strings.Contains(got, "db-3 keeps former copies of shards 0 ") || strings.Count(got, "former copies") != 1 {
		t.Errorf("got the hints %q, want one about the copy of db-3", got)
	}
	if !strings.Contains(got, "keep old") || strings.Contains(got, "delete") {
		t.Errorf("got the hints %q, want the former store kept", got)
	}
}

func TestARemovedNodeThatHangsIsGivenUpOnlyByForce(t *testing.T) {
	for err, absent := range map[error]bool{os.ErrDeadlineExceeded: true, io.EOF: false} {
		survey := CopySurvey{Latest: &textapi.Copies{Version: shard.NewestVersion, Members: []uint64{1<<40 + 1, 2<<40 + 2},
			Views: []shard.View{{Epoch: 1, Backup: 1}}}, reports: make([]copyReport, shard.MaxNodes)}
		survey.reports[0].Copies = textapi.Copies{Member: 3<<40 + 1, Copies: copiesOf().Copies} // a new, empty store
		survey.reports[1].Copies = textapi.Copies{Member: 2<<40 + 2, Copies: copiesOf().Copies}
		survey.reports = append(survey.reports, copyReport{route: peer.Route{Name: "db-3"}, err: err})

		got := AcceptLoss(survey, JudgeCopies(survey), api.LossRequest{DryRun: true})
		if s := got.Shards[0]; s.Acceptable == absent || slices.Contains(s.Absent, "db-3") != absent {
			t.Errorf("%v: got %+v, want absent = %t", err, s, absent)
		}
		if hints := RemovedNodeHints(survey, true); !strings.Contains(fmt.Sprint(hints), "db-3 has left the cluster") {
			t.Errorf("%v: got the hints %q, want one about db-3", err, hints)
		}
	}
}
