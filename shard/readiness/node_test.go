package readiness

import (
	"strings"
	"testing"

	"tandem/shard/internal/base"
)

// copiesOf returns a corrupt replica for each shard, with db-1 as the peer.
func copiesOf(c DamagedCopy, shards ...int) (all []DamagedCopy) {
	c.Peer = "db-1"
	for _, c.Shard = range shards {
		all = append(all, c)
	}
	return all
}

func TestNodeChecks(t *testing.T) {
	well := NodeStatus{Learnt: true, Leader: true, NotServing: []string{"", "this replica is not in sync"}}
	for _, c := range []struct {
		name          string
		strike        func(*NodeStatus)
		check, reason string
		ready         bool
	}{
		{"healthy", func(*NodeStatus) {}, "", "", true},
		{"not open", func(p *NodeStatus) { *p = NodeStatus{Waiting: "it waits"} }, "data", "it waits", false},
		{"no view", func(p *NodeStatus) { p.Learnt = false }, "views", "has not learned", false},
		{"no view and no Raft leader", func(p *NodeStatus) { p.Learnt, p.Leader = false, false }, "views",
			"knows no Raft leader", false},
		{"replaced", func(p *NodeStatus) { p.Learnt, p.Replaced = false, "another store has taken its place" }, "views",
			"another store", false},
		{"serves nothing", func(p *NodeStatus) { p.NotServing[0] = "no lease from db-1" }, "shards", "none of its 2 shards",
			false},
		{"an unhealthy disk", func(p *NodeStatus) { p.Silent = "no space left" }, "disk", "no space left", false},
		{"no member yet", func(p *NodeStatus) { p.Learnt, p.Joins = false, true }, "views",
			"no member of the cluster yet", false},
		{"the only copy", func(p *NodeStatus) { p.Damaged = copiesOf(DamagedCopy{Leads: true}, 3, 9) }, "copies",
			"[3 9] is on this node and is corrupt", true},
		{"rebuilt by the leader", func(p *NodeStatus) { p.Damaged = copiesOf(DamagedCopy{For: 1 << 60}, 3) }, "copies", "",
			true},
		{"taken over by the backup", func(p *NodeStatus) {
			p.Damaged = copiesOf(DamagedCopy{Leads: true, InSync: true, PeerUp: true, For: base.StuckFor}, 3)
		}, "copies", "", true},
		{"the peer is down", func(p *NodeStatus) { p.Damaged = copiesOf(DamagedCopy{Leads: true, InSync: true}, 3) },
			"copies", "[3] are corrupt on this node, and db-1, which", true},
		{"the leader is down", func(p *NodeStatus) { p.Damaged = copiesOf(DamagedCopy{InSync: true}, 3) }, "copies",
			"cannot be reached", true},
		{"corrupt on both nodes", func(p *NodeStatus) {
			p.Damaged = copiesOf(DamagedCopy{InSync: true, PeerUp: true, For: base.StuckFor + 1}, 3)
		}, "copies", "db-1 does not serve them either", true},
		{"a leader with a witness", func(p *NodeStatus) {
			p.Damaged = copiesOf(DamagedCopy{Leads: true, Witnessed: true, PeerUp: true, For: 1 << 60}, 3)
		}, "copies", "", true},
		{"a leader with a witness, whose backup is down", func(p *NodeStatus) {
			p.Damaged = copiesOf(DamagedCopy{Leads: true, Witnessed: true}, 3)
		}, "copies", "db-1, which has the other replica, cannot be reached", true},
		{"a backup that cannot take over", func(p *NodeStatus) {
			p.Stranded = []StrandedBackup{{3, "db-1", "why"}, {9, "db-1", "why"}}
		}, "copies", "cannot take over shards [3 9] from db-1: why; if the data of db-1 is lost", true},
		{"a rejected peer",
			func(p *NodeStatus) { p.Refused = map[string]string{"node db-1": "ring: another order"} }, "peers",
			"node db-1: ring", true},
	} {
		p := well
		p.NotServing = append([]string(nil), well.NotServing...)
		c.strike(&p)
		checks := NodeChecks(p)
		if waits := c.check == "copies" && c.reason != ""; AwaitsOperator(checks) != waits {
			t.Errorf("%s: got AwaitsOperator %v, want %v", c.name, !waits, waits)
		}
		if Ready(checks) != c.ready {
			t.Errorf("%s: got ready %v, want %v; checks %+v", c.name, !c.ready, c.ready, checks)
		}
		for _, check := range checks {
			if said := check.Reason != ""; check.Name == c.check && !strings.Contains(check.Reason, c.reason) || said &&
				c.reason == "" {
				t.Errorf("%s: got check %+v, want reason %q", c.name, check, c.reason)
			}
		}
	}
}
