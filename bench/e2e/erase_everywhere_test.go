package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"tandem/cli/dev"
)

// After an erasure and the documented steps, no file and no response has the person's values.
func TestAnErasureReachesEveryCopy(t *testing.T) {
	t.Parallel()
	plan := planTest(t, 3)
	plan.Shards = 3
	plan, err := dev.WithAggregators(plan, 1, freePorts(t, 1)) // the nodes then retain all events
	succeed(t, err)
	c := startPlan(t, plan)
	c.mustTandem("index", "create", "email", "--unique")
	c.mustTandem("index", "create", "attributes.phone")
	c.mustTandem("private", "add", "password")
	backup := filepath.Join(t.TempDir(), "backup")
	follower := c.followBackup(backup)
	t.Cleanup(func() {
		_ = follower.Process.Signal(syscall.SIGTERM)
		_ = follower.Wait()
	})

	// Each has a distinctive email, which it also has as its phone and its password. "gone" is only deleted at first.
	markers := map[string]string{}
	for _, id := range []string{"joan", "gone", "other"} {
		markers[id] = newMarker()
		c.must(201, "POST", "/api/user", fmt.Sprintf(
			`{"id":%q,"name":"","email":"%s@x","group":0,"attributes":{"phone":%[2]q,"password":%[2]q}}`, id, markers[id]))
		c.must(200, "PATCH", "/api/user/"+id, `{"group":1}`)
	}
	c.must(204, "DELETE", "/api/user/gone", "")
	awaitBackup(t, backup)
	c.expectPurge(2, "unless they were also erased") // it puts the events into table files, and the users into a snapshot
	for id, marker := range markers {
		if whereIs(t, plan.Dir, marker) == nil || whereIs(t, backup, marker) == nil {
			t.Fatalf("the search does not find %s before the erasure", id)
		}
	}

	checkResponses := func(when string) {
		t.Helper()
		all := c.mustTandem("changes", "--since", "oldest", "--private")
		if n := strings.Count(all, `"erased":true`); n != 2 {
			t.Errorf("%s, the feed reports %d erasures, want 2:\n%s", when, n, all)
		}
		for _, path := range []string{"?include=private", "?order_by=attributes.phone", "/changes?follow=false&include=private",
			"?filter=attributes.phone:*", "?filter=email=%22" + markers["joan"] + "@x%22"} {
			all += c.must(200, "GET", "/api/user"+path, "").body
		}
		for id, marker := range markers {
			if strings.Contains(all, marker) != (id == "other") {
				t.Errorf("%s, the responses are wrong about %s:\n%s", when, id, all)
			}
		}
	}

	c.mustTandem("user", "erase", "--yes", "joan", "gone")
	c.must(201, "POST", "/api/user", account("joan", "successor@x", ""))
	checkResponses("before the purge")
	c.expectPurge(2, "unless they were also erased")
	awaitBackup(t, backup)
	checkResponses("after the purge")

	for _, dir := range []string{plan.Dir, backup} {
		for id, marker := range markers {
			if kinds := whereIs(t, dir, marker); (kinds != nil) != (id == "other") {
				t.Errorf("%s has %s in files of the kinds %v", dir, id, kinds)
			}
		}
	}
	if !strings.Contains(c.mustTandem("changes", "--since", "oldest"), "successor@x") {
		t.Error("the feed lacks the user who has taken the id")
	}
	c.mustTandem("backup", "verify", backup)
}
