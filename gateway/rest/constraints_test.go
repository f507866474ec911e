package rest

import (
	"slices"
	"strings"
	"testing"

	"tandem/gateway/gatewaytest/fake"
	"tandem/wire/api"
	"tandem/wire/textapi"
)

// checkingEmail returns the script of a node that knows of a check of the emails.
func checkingEmail(since uint64, waiting []int, walks ...textapi.Walk) script {
	return script{"UNIQUE LIST": textapi.UniqueList{Revision: since, Constraints: []textapi.Constraint{
		{Field: "email", State: "checking", Since: since, Waiting: waiting, Walks: walks}}}}
}

func TestConstraintStates(t *testing.T) {
	t.Parallel()
	r := newNodesRig(t)
	r.setIndexes(100, false, textapi.IndexReplica{})
	list := func() api.ClusterIndexes {
		return decodeAs[api.ClusterIndexes](t, r.Must(200, "GET", indexesPath, "").Body)
	}
	expect := func(when, state string, walked, conflicts uint64) {
		t.Helper()
		got := list().Unique[0]
		if got.State != state || got.Walked != walked || got.Conflicts != conflicts || len(got.Examples) != int(conflicts) {
			t.Errorf("%s: got %+v, want %s, %d walked and %d conflicts", when, got, state, walked, conflicts)
		}
	}

	if got := list(); len(got.Unique) != 0 || len(got.Unreachable) != 0 {
		t.Errorf("at first: got %+v, want no constraint and no unreachable node", got)
	}

	shared := textapi.Walk{Shard: 0, Done: true, Conflicts: 1,
		Examples: []textapi.Conflict{{ID: "b", Holders: []string{"a", "b"}}}}
	fake.SetScript(checkingEmail(1, []int{0, 1}, shared), r.nodes[0])
	expect("a leader does not report", api.ConstraintChecking, 500, 1)

	fake.SetScript(checkingEmail(1, []int{0, 1}, textapi.Walk{Shard: 1, Walked: 50, Users: 100}), r.nodes[1])
	expect("a walk runs", api.ConstraintChecking, 550, 1)

	fake.SetScript(checkingEmail(1, []int{0}), r.nodes[1])
	expect("one node has seen the last confirmation", api.ConstraintConflicts, 600, 1)

	fake.SetScript(checkingEmail(2, []int{0}), r.nodes[1])
	expect("the conflict is from an earlier check", api.ConstraintChecking, 500, 0)
}

func TestConstraintChanges(t *testing.T) {
	t.Parallel()
	r := newNodesRig(t)
	r.setIndexes(1, false, textapi.IndexReplica{})
	expect := func(status int, method, field, says string, sent ...string) {
		t.Helper()
		body := r.Must(status, method, "/admin/unique/"+field, "").Body
		if lines := r.realChanges(); !strings.Contains(body, says) || !slices.Equal(lines, sent) {
			t.Errorf("%s %s: got %s after %q, want %q after %q", method, field, body, lines, says, sent)
		}
	}

	done := textapi.IndexResult{Revision: 2, Changed: true}
	fake.SetScript(script{"UNIQUE CREATE attributes.näme": done, "UNIQUE DROP email": done,
		"UNIQUE CREATE email": textapi.IndexResult{Code: textapi.Refused, Error: "at most 4"}}, r.nodes...)
	expect(200, "PUT", "attributes.n%C3%A4me", `"revision":2`, "db-0: UNIQUE CREATE attributes.näme")
	expect(200, "DELETE", "email", `"changed":true`, "db-0: UNIQUE DROP email")
	expect(409, "PUT", "email", "at most 4", "db-0: UNIQUE CREATE email")
	expect(400, "PUT", "group", "expected email or attributes.KEY")
	expect(400, "DELETE", "attributes.a%0Ab", "without white space")
}

func TestConstraintsAndEventsBeyondTwiceTheDataGetAWarning(t *testing.T) {
	t.Parallel()
	r := newNodesRig(t)
	r.setIndexes(1e6, false, textapi.IndexReplica{})
	expect := func(path string, ratio float64, says string, sent ...string) {
		t.Helper()
		p := decodeAs[api.IndexChange](t, r.Must(200, "PUT", "/admin/"+path, "").Body).Projection
		warns := strings.Contains(p.Warning, says) && (p.Warning == "") == (says == "")
		if lines := r.realChanges(); p.Ratio != ratio || p.NeedsForce || !warns || !slices.Equal(lines, sent) {
			t.Errorf("%s: got %+v after %q, want %v and %q after %q", path, p, lines, ratio, says, sent)
		}
	}
	list := func(all ...textapi.Constraint) {
		fake.SetScript(script{"UNIQUE LIST": textapi.UniqueList{Constraints: append([]textapi.Constraint{}, all...)},
			"UNIQUE CREATE email": textapi.IndexResult{Changed: true}}, r.nodes...)
	}

	sample := func(field string, exempt uint64) {
		fake.SetScript(script{"UNIQUE SAMPLE " + field: textapi.IndexSample{Users: 10, JSON: 1000, Stored: 400,
			Indexes: map[string]uint64{"group": 500}, Exempt: map[string]uint64{field: exempt}}}, r.nodes...)
	}

	list()
	sample("email", 0)
	sample("attributes.rare", 10)
	expect("unique/email?dryRun=true", 2.2, "drop email --unique")
	expect("unique/email", 2.2, "drop email --unique", "db-0: UNIQUE CREATE email")
	expect("unique/attributes.rare?dryRun=true", 0.8, "")
	r.Must(400, "PUT", "/admin/unique/email?dryRun=1", "")
	r.Must(400, "DELETE", "/admin/unique/email?dryRun=true", "")

	sample("attributes.rare", 9)
	expect("unique/attributes.rare?dryRun=true", 0.94, "")

	list(textapi.Constraint{Field: "email", State: api.ConstraintVerified})
	expect("unique/email?dryRun=true", 2.2, "more than twice")
	expect("indexes/email", 2.8, "more than twice", "db-0: INDEX CREATE email")

	list(textapi.Constraint{Field: "email", State: api.ConstraintDropping})
	expect("indexes/email?dryRun=true", 1.4, "")

	fake.SetScript(script{"STATUS": map[string]any{"node": "db-0", "cluster": "tandem",
		"events": map[string]int{"bytes": 720e6}}}, r.nodes[0])
	expect("indexes/email", 2.6, "--event-retention-mb", "db-0: INDEX CREATE email")

	fake.SetScript(script{"UNIQUE SAMPLE email": fake.NoResponse}, r.nodes...)
	expect("unique/email", 0, "", "db-0: UNIQUE CREATE email")
}
