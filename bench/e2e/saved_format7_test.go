package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tandem/bench/check"
	"tandem/bench/workload"
	"tandem/internal/slow"
)

func TestSavedFormat7Opens(t *testing.T) {
	slow.Test(t, "opens the saved data of an older release")
	t.Parallel()
	plan, users := unpackSaved(t, 7)
	c := startSaved(t, plan)

	c.hasSavedUsers(t, users)
	c.hasSavedIndexes(t, users)
	c.hasSavedLists(t)
	c.hasSavedEvents(t, 7)
	c.continuesSavedBackup(t, "backup-format-2-fc060840", 23)
	c.hasSavedConstraints(t, users, 2)
	c.acceptsSavedETag(t, users["u1"])
}

// Without db-1's directory, the last users and reservations of the shards that it led are only in db-0's suffixes.
func TestSavedSuffixesKeepAttributesAndReservations(t *testing.T) {
	slow.Test(t, "opens the saved data of an older release")
	t.Parallel()
	plan, users := unpackSaved(t, 7)
	succeed(t, os.RemoveAll(filepath.Join(plan.Dir, "db-1")))
	c := startSaved(t, plan)

	c.hasSavedUsers(t, users)
	c.hasSavedIndexes(t, users)
	c.hasSavedLists(t)
	c.hasSavedConstraints(t, users, 2)
}

// hasSavedLists follows the release's links to the end of their lists, and expects the users that it returned. Where a
// page ends may differ.
func (c *testCluster) hasSavedLists(t *testing.T) {
	t.Helper()
	c.hasLists(t, c.savedResponses(t, "lists.json"))
}

// hasLists is hasSavedLists for any users, by the path of their first page.
func (c *testCluster) hasLists(t *testing.T, lists map[string][]string) {
	t.Helper()
	for first, want := range lists {
		var got []string
		for path := first; path != ""; {
			page := c.eventually(200, "GET", path, "")
			var users []json.RawMessage
			succeed(t, json.Unmarshal([]byte(page.body), &users))
			for _, user := range users {
				if slices.Contains(want, string(user)) || !matchesByElement(first, string(user)) {
					got = append(got, string(user))
				}
			}
			path = links(page)["next"]
		}

		if !slices.Equal(got, want) {
			t.Errorf("%s: got %.400s, want %.400s", first, got, want)
		}
	}
}

// matchesByElement reports whether a saved query selects a user by the element of an array, as releases up to v0.10.0
// did not.
func matchesByElement(path, user string) bool {
	return strings.Contains(path, "city%3D%22Oslo") && strings.Contains(user, `"address":[{"city":"Oslo"}`) ||
		strings.Contains(path, "score%3E%3D-3") && strings.Contains(user, `"score":[`)
}

// hasSavedConstraints checks that the values in use are refused, and that those which u21 gave up are free.
func (c *testCluster) hasSavedConstraints(t *testing.T, users map[string]savedUser, constraints int) {
	t.Helper()
	for _, saved := range users {
		if saved.User.Email != "" {
			c.refusesDuplicates([]workload.User{saved.User})
		}
	}

	const heir = `{"id":"heir","name":"n","email":"u21@example.org","group":0,"attributes":{"username":%q}}`
	c.eventually(409, "POST", "/api/user", fmt.Sprintf(heir, "new21"))
	c.eventually(201, "POST", "/api/user", fmt.Sprintf(heir, "name21"))

	r := check.Replicas(c.plan.Addrs, patience)
	if len(check.ReplicaFailures(r)) > 0 || len(r.Unique.Checked) != constraints {
		t.Errorf("got %+v, want %d constraints that hold on equal replicas", r, constraints)
	}
}
