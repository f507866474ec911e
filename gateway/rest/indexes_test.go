package rest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"tandem/gateway/gatewaytest/fake"
	"tandem/router"
	"tandem/wire/api"
	"tandem/wire/textapi"
)

// setIndexes makes every node report replicas that have the given number of users, and an email index in the state of
// the argument email. A user has 100 bytes of JSON. On each replica it takes 40 bytes, plus 30 in the email index and
// 50 in the group index.
func (r nodesRig) setIndexes(users uint64, enabled bool, email textapi.IndexReplica) {
	for i, n := range r.nodes {
		list := textapi.IndexList{Revision: 1, Indexes: []textapi.Index{{Name: "email", Enabled: enabled}, {Name: "group"}}}
		for s := range fake.TextShards {
			if (s+1)%3 == i || s%3 == i {
				email.Shard, email.Users = s, users
				list.Indexes[0].Replicas = append(list.Indexes[0].Replicas, email)
			}
		}

		done := textapi.IndexResult{Revision: 2, Changed: true}
		fake.SetScript(script{"INDEX LIST": list, "INDEX CREATE email": done, "INDEX CREATE group": done,
			"INDEX DROP email": done, "INDEX SAMPLE": textapi.IndexSample{Users: 10, JSON: 1000, Stored: 400,
				Indexes: map[string]uint64{"email": 300, "group": 500}}}, n)
	}
}

func TestIndexStates(t *testing.T) {
	t.Parallel()
	r := newNodesRig(t)
	ready := textapi.IndexReplica{Progress: 1, Ready: true, Bytes: 10}
	check := func(enabled bool, replica textapi.IndexReplica, unreachable int, want api.IndexStatus) {
		t.Helper()
		r.setIndexes(100, enabled, replica)
		got := decodeAs[api.ClusterIndexes](t, r.Must(200, "GET", indexesPath, "").Body)
		if want.Name = "email"; got.Indexes[0] != want || got.Users != 600 || len(got.Unreachable) != unreachable {
			t.Errorf("got %+v, want 600 users, %d unreachable nodes and %+v", got, unreachable, want)
		}
	}

	check(false, textapi.IndexReplica{}, 0, api.IndexStatus{State: api.IndexOff})
	check(true, textapi.IndexReplica{Progress: 0.25}, 0, api.IndexStatus{State: api.IndexBuilding, Done: 0.25})
	check(true, ready, 0, api.IndexStatus{State: api.IndexReady, Done: 1, ReadyReplicas: 12, ReadyShards: 6, Bytes: 120})
	check(false, ready, 0, api.IndexStatus{State: api.IndexDropping, Done: 1, Bytes: 120})

	fake.SetScript(script{"STATUS": map[string]string{"node": "db-1", "cluster": "another"}}, r.nodes[1])
	check(true, ready, 1, api.IndexStatus{State: api.IndexPartial, Done: 8.0 / 12, ReadyReplicas: 8, ReadyShards: 6, Bytes: 80})
}

func TestAnIndexBeyondTwiceTheDataNeedsForce(t *testing.T) {
	t.Parallel()
	r := newNodesRig(t)

	r.setIndexes(1e6, true, textapi.IndexReplica{})
	got := decodeAs[api.IndexChange](t, r.Must(200, "PUT", indexesPath+"/group?dryRun=true", "").Body)
	want := api.IndexProjection{Users: 6e6, JSONBytes: 600e6, IndexBytes: 600e6, TotalBytes: 1440e6, Ratio: 2.4, NeedsForce: true}
	if want.Warning = got.Projection.Warning; !strings.Contains(want.Warning, "drop email") {
		t.Errorf("got the warning %q, want advice against one index, since the other fits", want.Warning)
	}
	if got.Applied || *got.Projection != want || r.realChanges() != nil {
		t.Errorf("a dry run: got %+v with %+v, want %+v and no change", got, got.Projection, want)
	}

	for _, c := range []struct {
		users    uint64
		hasEmail bool
		path     string
		status   int
	}{
		{1e6, true, "group", 409},
		{1e6, true, "group?force=false", 409},
		{1e6, true, "group?force=true", 200},
		{1e6, false, "group", 200}, // the total would be 1.8 times the JSON
		{1000, true, "group", 200},
		{0, true, "group", 200},
		{0, true, "group?force=yes", 400},
		{0, true, "group?dryRun=", 400},
		{0, true, "id", 400},
		{0, true, "attributes.a..b?dryRun=true", 400},
		{0, true, "attributes.a%0AINDEX%20DROP%20email", 400},
	} {
		r.setIndexes(c.users, c.hasEmail, textapi.IndexReplica{})
		r.Must(c.status, "PUT", indexesPath+"/"+c.path, "")
		if lines := r.realChanges(); slices.Equal(lines, []string{"db-0: INDEX CREATE group"}) != (c.status == 200) {
			t.Errorf("%+v: sent %q", c, lines)
		}
	}
}

func TestIndexChangesTryTheOtherNodes(t *testing.T) {
	t.Parallel()
	r := newNodesRig(t)
	r.setIndexes(1, true, textapi.IndexReplica{})
	expect := func(status int, method, says string) {
		t.Helper()
		if body := r.Must(status, method, indexesPath+"/email", "").Body; !strings.Contains(body, says) {
			t.Errorf("%s: got %s, want %q", method, body, says)
		}
	}

	unavailable := script{"INDEX DROP email": textapi.IndexResult{Code: textapi.Unavailable, Error: "no majority"}}
	fake.SetScript(unavailable, r.nodes[:2]...)
	expect(200, "DELETE", `{"applied":true,"changed":true,"revision":2}`)

	fake.SetScript(unavailable, r.nodes...)
	expect(503, "DELETE", "db-2: no majority; nothing has changed")

	fake.SetScript(script{"INDEX DROP email": fake.NoResponse}, r.nodes[0])
	expect(503, "DELETE", `may still take effect, and is safe to repeat","code":"uncertain"`)

	fake.SetScript(script{"INDEX LIST": map[string]string{"error": "still starting"}}, r.nodes...)
	expect(503, "PUT", "db-0: the node rejects the request: still starting")
}

// listing returns the script of a node with four replicas of 100 users each, which also lists some field indexes.
func listing(node int, revision uint64, fields ...textapi.Index) script {
	list := textapi.IndexList{Revision: revision, Indexes: append([]textapi.Index{{Name: "email"}}, fields...)}
	for i, index := range list.Indexes {
		for s := range fake.TextShards {
			if (s+1)%3 == node || s%3 == node {
				replica := textapi.IndexReplica{Shard: s, Users: 100, Ready: index.Enabled}
				list.Indexes[i].Replicas = append(list.Indexes[i].Replicas, replica)
			}
		}
	}

	return script{"INDEX LIST": list}
}

func TestNodesListDifferentFieldIndexes(t *testing.T) {
	t.Parallel()
	r := newNodesRig(t)
	enabled, dropped := textapi.Index{Name: "name", Enabled: true}, textapi.Index{Name: "name"}
	expect := func(when, want string) {
		t.Helper()
		got := ""
		for _, index := range decodeAs[api.ClusterIndexes](t, r.Must(200, "GET", indexesPath, "").Body).Indexes[1:] {
			got += index.Name + " " + index.State
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", when, got, want)
		}
	}

	for i, n := range r.nodes {
		fake.SetScript(listing(i, 1, enabled), n)
	}
	expect("before the router has heard of it", "name building")

	views := *r.service.Router.Views.Load()
	views.Indexed = router.Indexed{Revision: 1, Names: []string{"name"}}
	r.service.Router.Views.Store(&views)
	expect("afterwards", "name ready")

	fake.SetScript(listing(0, 0), r.nodes[0])
	expect("before a node has heard of it", "name building")

	fake.SetScript(listing(0, 2), r.nodes[0])
	expect("before other nodes have heard of the drop", "name dropping")

	fake.SetScript(listing(1, 2), r.nodes[1])
	fake.SetScript(listing(2, 2, dropped), r.nodes[2])
	expect("while one node has records", "name dropping")

	fake.SetScript(listing(2, 2), r.nodes[2])
	expect("at the end", "")
}

func TestAFieldIndexCountsTowardsForce(t *testing.T) {
	t.Parallel()
	r := newNodesRig(t)
	r.setIndexes(1e6, false, textapi.IndexReplica{})
	fake.SetScript(script{"INDEX CREATE name": textapi.IndexResult{Changed: true}, "INDEX ESTIMATE name": textapi.IndexSample{
		Users: 10, JSON: 1000, Stored: 400, Indexes: map[string]uint64{"name": 700}}}, r.nodes...)

	if body := r.Must(409, "PUT", indexesPath+"/name", "").Body; !strings.Contains(body, "2.20 times") {
		t.Errorf("got %s, want 2.20 times the JSON", body)
	}
	r.Must(200, "PUT", indexesPath+"/name?force=true", "")
}

func TestARefusedFieldIndexChangesNothing(t *testing.T) {
	t.Parallel()
	r := newNodesRig(t)
	var eight []textapi.Index
	for i := range 8 {
		eight = append(eight, textapi.Index{Name: fmt.Sprint("attributes.", i), Enabled: true})
	}
	estimates := script{"INDEX ESTIMATE name": textapi.IndexSample{}, "INDEX ESTIMATE attributes.0": textapi.IndexSample{}}

	r.setIndexes(1, true, textapi.IndexReplica{})
	fake.SetScript(estimates, r.nodes...)
	fake.SetScript(listing(0, 8, eight...), r.nodes[0])

	for _, query := range []string{"?dryRun=true", "?force=true"} {
		if body := r.Must(409, "PUT", indexesPath+"/name"+query, "").Body; !strings.Contains(body, "at most 8") {
			t.Errorf("%s: got %s, want the limit", query, body)
		}
	}
	if lines := r.realChanges(); lines != nil {
		t.Errorf("sent %q", lines)
	}

	r.Must(200, "PUT", indexesPath+"/attributes.0?dryRun=true", "") // one of the eight is no ninth
}
