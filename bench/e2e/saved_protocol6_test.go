package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tandem/internal/slow"
)

// startSavedProtocol6 starts the cluster that 00331e70 saved, without the directories of the lost nodes. It has zones,
// a private attribute, and constraints with options.
func startSavedProtocol6(t *testing.T, lost ...string) (*testCluster, map[string]savedUser) {
	t.Helper()
	plan, users := unpackArchive(t, "format-7-00331e70", savedLayouts[7])
	for _, zone := range []string{"a", "b", "c"} {
		plan.Wraps = append(plan.Wraps, []string{"env", "TANDEM_ZONE=" + zone})
	}
	for _, name := range lost {
		succeed(t, os.RemoveAll(filepath.Join(plan.Dir, name)))
	}

	return startSaved(t, plan), users
}

func TestSavedProtocol6Opens(t *testing.T) {
	slow.Test(t, "opens the saved data of an older release")
	t.Parallel()
	c, users := startSavedProtocol6(t)

	c.hasSavedUsers(t, users)
	c.hasSavedIndexes(t, users)
	c.hasSavedLists(t)
	c.hasSavedEvents(t, 7)
	c.continuesSavedBackup(t, "backup-format-3-00331e70", 19)
	c.hasSavedConstraints(t, users, 2)
	c.acceptsSavedETag(t, users["u1"])
	c.eventually(201, "POST", "/api/user", `{"name":"In another group","email":"u1@example.org","group":99}`)
}

func TestSavedSuffixesKeepPrivateAttributesAndOptions(t *testing.T) {
	slow.Test(t, "opens the saved data of an older release")
	t.Parallel()
	c, users := startSavedProtocol6(t, "db-1")

	c.hasSavedUsers(t, users)
	c.hasSavedLists(t)
	c.hasSavedConstraints(t, users, 2)
}

func TestSavedImportsAndEditableExportsStillApply(t *testing.T) {
	slow.Test(t, "opens the saved data of an older release")
	t.Parallel()
	c, users := startSavedProtocol6(t)

	c.appliesOnlySavedEdits(t, users)
	c.derivesSavedIDs(t, users)
}

// derivesSavedIDs checks that the release's imports give the same users again. It deletes them first, because a
// constraint could also keep a line with another id from creating a second user.
func (c *testCluster) derivesSavedIDs(t *testing.T, users map[string]savedUser) {
	want := c.exportedUsers()

	for id := range users {
		if !strings.HasPrefix(id, "u") {
			c.eventually(204, "DELETE", "/api/user/"+id, "")
		}
	}
	if deleted := len(users) - int(c.count()); deleted != 8 {
		t.Fatalf("deleted %d imported users, want 8", deleted)
	}

	for range 2 { // the repeat must recognize them
		c.mustTandem(c.savedImport("people.csv", "--attributes", "--on-conflict", "skip")...)
		c.mustTandem(c.savedImport("auth0.ndjson", "--from", "auth0", "--group", "6", "--on-conflict", "merge")...)
		if got := c.exportedUsers(); !slices.Equal(got, want) {
			t.Fatalf("got the users\n%s\nwant\n%s", got, want)
		}
	}
}

// appliesOnlySavedEdits imports the release's editable exports, after which u21 was changed and u22 was deleted.
func (c *testCluster) appliesOnlySavedEdits(t *testing.T, users map[string]savedUser) {
	c.mustTandem(c.savedImport("editable.csv")...)
	c.mustTandem(c.savedImport("editable.xlsx")...)
	c.hasSavedUsers(t, users)

	exported, err := os.ReadFile(filepath.Join(c.plan.Dir, "editable.csv"))
	succeed(t, err)
	edited := strings.NewReplacer("Zoë 1,", "Edited,", "Zoë 21,", "Stale,", "Zoë 22,", "Gone,").Replace(string(exported))
	succeed(t, os.WriteFile(filepath.Join(c.plan.Dir, "edited.csv"), []byte(edited), 0o600))

	const read = "/api/user?id=u1&id=u21&id=u22"
	want := strings.Replace(c.eventually(200, "GET", read, "").body, "Zoë 1", "Edited", 1)
	if !strings.Contains(want, "Edited") {
		t.Fatalf("u1 lacks the name that the edit replaces: %s", want)
	}
	out, err := c.tandemCommand(c.savedImport("edited.csv")...).CombinedOutput()
	if fmt.Sprint(err) != "exit status 1" || !strings.Contains(string(out), "2 rejected") {
		t.Errorf("got %s (error: %v), want two rejected rows", out, err)
	}
	if got := c.eventually(200, "GET", read, "").body; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got := c.eventually(200, "GET", "/api/user/u1?include=private", "").body; !strings.Contains(got, `"pin":"made-up-1"`) {
		t.Errorf("the edit lost a private attribute: %s", got)
	}
}

// savedImport returns the arguments with which tandem imports a file of the saved cluster.
func (c *testCluster) savedImport(name string, flags ...string) []string {
	path := filepath.Join(c.plan.Dir, name)
	return append([]string{"import", path, "--rejected", path + ".rejected"}, flags...)
}
