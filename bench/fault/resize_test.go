package fault

import (
	"testing"

	"tandem/bench/cluster"
	"tandem/wire/textapi"
)

func TestAStaleListDoesNotEndAnOperation(t *testing.T) {
	replace := cluster.Change{Action: KindReplace, Node: "old", Name: "new"}
	before := textapi.Nodes{Nodes: []textapi.Node{{Name: "old"}}}
	after := textapi.Nodes{Nodes: []textapi.Node{{Name: "new"}}}

	for _, change := range []cluster.Change{replace, {Action: KindAdd, Name: "new"}, {Action: KindDrain, Node: "old"}} {
		if HasFinished(before, change) || !HasFinished(after, change) {
			t.Errorf("%+v: want it finished only in the later list", change)
		}
	}

	after.Operation = &textapi.Operation{}
	if HasFinished(after, replace) {
		t.Error("a running operation counts as finished")
	}
}

func TestAHandoverIsNotAMove(t *testing.T) {
	ab := cluster.View{Leader: "a", Backup: "b"}
	after := []cluster.View{{Leader: "b", Backup: "a"}, {Leader: "c", Backup: "a"}, {Leader: "c", Backup: "d"}}
	if got := countMoved([]cluster.View{ab, ab, ab}, after); got != 3 {
		t.Errorf("got %d moved replicas, want 3", got)
	}
}

func TestChooseAimsAtTheTargetThatNeedsMostKills(t *testing.T) {
	available := map[string]textapi.Node{"log: leader": {Name: "p"}, "log: learner": {Name: "x"}, "log: Raft leader": {},
		"log: old backup": {Name: "q"}}
	needed := map[string]int{"log: leader": 1, "log: learner": 2, "log: Raft leader": 9, "cutover: leader": 9}

	var killed []string
	for _, want := range []string{"x", "p", ""} {
		target, victim := chooseVictim(available, needed, killed)
		if victim.Name != want {
			t.Fatalf("after %q: got %q as %q, want %q", killed, victim.Name, target, want)
		}
		killed = append(killed, target)
	}
}

func TestBallastFitsUnderUniqueEmails(t *testing.T) {
	if users := ballast()[0]; users[0].Email == users[1].Email {
		t.Errorf("two users have the email %s", users[0].Email)
	}
}
