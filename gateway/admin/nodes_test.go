package admin

import (
	"fmt"
	"strings"
	"testing"

	"tandem/shard/space"
	"tandem/wire/api"
	"tandem/wire/peer"
	"tandem/wire/textapi"
)

func TestOneMemtableDoesNotInflateTheProgress(t *testing.T) {
	facts := map[int]shardFacts{0: {sized: true, bytes: 7}, 1: {sized: true, bytes: 519}, 2: {sized: true, bytes: 7}}
	if got := describeOperation(&textapi.Operation{Replicas: 2}, facts).BytesDone; got != 14 {
		t.Errorf("got %d bytes for two finished moves, want 14", got)
	}
}

func TestAStartingNodeIsNoStall(t *testing.T) {
	for reason, want := range map[error]bool{errOpening: false, fmt.Errorf("db-3: %w", errOpening): false, errNotSent: true} {
		survey := NodeSurvey{newcomer: memberReport{route: peer.Route{Name: "db-3"}, err: reason}}
		node := describeNode(survey, textapi.Node{Name: "db-3", Status: "joining"})
		cluster := api.ClusterNodes{Nodes: []api.ClusterNode{node}, Operation: &api.NodeOperation{Joining: "db-3"}}
		if got, _ := findStall(cluster, nil); (got != "") != want {
			t.Errorf("%s: got the stall %q, want one: %t", reason, got, want)
		}
	}
}

func TestShardSizeIsThatOfItsSmallerCompleteReplica(t *testing.T) {
	for name, replicas := range map[string][]textapi.Replica{
		"the backup has just moved":   {{Role: "leader", InSync: true, Bytes: 50}, {Role: "backup", InSync: true, Bytes: 560}},
		"the leader has just moved":   {{Role: "leader", InSync: true, Bytes: 560}, {Role: "backup", InSync: true, Bytes: 50}},
		"the backup is being rebuilt": {{Role: "backup", Bytes: 3}, {Role: "leader", Bytes: 50}},
		"a learner is being filled":   {{Role: "leader", InSync: true, Bytes: 50}, {Role: "learner", Bytes: 3}},
	} {
		survey := NodeSurvey{reports: []memberReport{{replicas: replicas[:1]}, {replicas: replicas[1:]}}}
		if got := gatherFacts(survey)[0]; !got.sized || got.bytes != 50 {
			t.Errorf("%s: got %+v, want 50 bytes", name, got)
		}
	}
}

func TestANodeIsLiveWhereItResponded(t *testing.T) {
	survey := NodeSurvey{reports: []memberReport{{route: peer.Route{Name: "db-0", Address: "new:1"}}}}
	for recorded, want := range map[string]string{"old:1": "new:1", "new:1": ""} {
		got := describeNode(survey, textapi.Node{Name: "db-0", Address: recorded})
		if !got.Up || got.Address != recorded || got.ReachedAt != want {
			t.Errorf("recorded at %s: got %+v, want it reached at %q", recorded, got, want)
		}
	}
}

func TestAWaitingOperationSaysWhatToDo(t *testing.T) {
	for want, c := range map[string]struct {
		up    bool
		waits string
	}{
		"start db-1; if it is gone for good, run `tandem nodes drain db-1`": {false, ""},
		"free up space on db-1":                          {true, space.NoRoomToStage},
		"no progress for 15s: shard 0 is being repaired": {true, "any other cause"},
	} {
		o := &api.NodeOperation{Waiting: "shard 0 is being repaired"}
		cluster := api.ClusterNodes{Shards: 1, Nodes: []api.ClusterNode{{Name: "db-1", Up: c.up}}, Operation: o,
			Ring: []string{"db-0", "db-1", "db-2", "db-3"}}

		repair := textapi.Repair{Waits: c.waits, NoRoom: c.waits == space.NoRoomToStage}
		o.Stalled, o.Action = findStall(cluster, map[int]shardFacts{0: {lagging: "db-1", repair: repair}})
		MarkIdle(o, &api.NodeOperation{Idle: stalledAfter})
		if !strings.Contains(o.Stalled+o.Action, want) || o.Action == "" {
			t.Errorf("got the stall %q with the advice %q, want %q", o.Stalled, o.Action, want)
		}
	}
}

func TestOnlyANodeThatRespondsThereTakesAnothersAddress(t *testing.T) {
	request := Change{NodeChange: api.NodeChange{Action: api.ActionSetAddress, Node: "db-0", Address: "h:1"}}
	survey := NodeSurvey{Latest: &textapi.Nodes{Nodes: []textapi.Node{{Name: "db-1", Address: "h:1"}}}}

	for responds, want := range map[string]string{"db-0": "db-1", "db-1": "", "": ""} {
		survey.newcomer.status.Node = responds
		if got := displacedNode(survey, request); got != want {
			t.Errorf("%q responds: got %q displaced, want %q", responds, got, want)
		}
	}
}
