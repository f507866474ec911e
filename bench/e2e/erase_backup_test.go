package e2e

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

func TestErasedUserStaysErased(t *testing.T) {
	t.Parallel()
	c, dir, older := startPlan(t, planTest(t, 3)), t.TempDir(), filepath.Join(t.TempDir(), "older")
	expect := func(c *testCluster, says string, args ...string) {
		t.Helper()
		if said := c.mustTandem(args...); !strings.Contains(said, says) {
			t.Errorf("tandem %q: got %q, want %q", args, said, says)
		}
	}

	for _, id := range []string{"ada", "bob", "eve"} {
		c.putWhole(id, id+"@e", 1, "")
	}
	at := c.backUpNow(dir)
	c.mustTandem("backup", "verify", dir, "--copy-to", older)

	c.mustTandem("user", "delete", "bob")
	c.mustTandem("user", "delete", "eve")
	expect(c, `{"id":"ada","erased":true,"existed":true}`+"\n"+`{"id":"eve","erased":true,"existed":false}`,
		"user", "erase", "--yes", "ada", "eve", "-o", "json")

	// Only the cluster knows of the erasures so far.
	expect(c, "2 users left out as erased", "restore", older, "--overwrite")
	expect(c, "2 users left out as erased", "restore", older, "--resume")
	c.eventually(http.StatusNotFound, "GET", "/api/user/ada", "")
	c.expectWhole("bob", "bob@e", "")

	c.putWhole("ada", "new@e", 1, "")
	c.mustTandem("backup", dir)

	fresh := startPlan(t, planTest(t, 3))
	fresh.eventually(http.StatusOK, "GET", "/api/user/count", "")
	expect(fresh, "2 users left out as erased", "restore", dir, at)
	expect(fresh, "2 users left out as erased", "restore", older, "--overwrite")
	expect(fresh, "1 user created, 0 changed", "restore", dir, "--overwrite")
	if got, want := fresh.exportedUsers(), c.exportedUsers(); len(got) != 2 || !slices.Equal(got, want) {
		t.Errorf("got the users %q, want %q", got, want)
	}

	// A backup of the new cluster passes the erasures on, and has the new user with an erased id.
	second, plan := t.TempDir(), planTest(t, 3)
	plan.Shards = 5
	fresh.mustTandem("backup", second)
	third := startPlan(t, plan)
	third.eventually(http.StatusOK, "GET", "/api/user/count", "")
	expect(third, "2 users restored and verified", "restore", second)
	expect(third, "2 users restored and verified", "restore", second, "--resume")
	expect(third, "2 were as in the backup", "restore", second, "--overwrite", "--prune")
	expect(third, "1 user left out as erased", "restore", older, "--overwrite", "--id", "eve")
	expect(third, "2 users left out as erased", "restore", older, "--overwrite")
	third.expectWhole("ada", "new@e", "")

	// Its own erasure holds against the backup of the first cluster.
	expect(fresh, "erased bob", "user", "erase", "--yes", "bob")
	expect(fresh, "1 user left out as erased", "restore", dir, "--overwrite")
	fresh.eventually(http.StatusNotFound, "GET", "/api/user/bob", "")
}

func TestAnErasureDuringARestoreHolds(t *testing.T) {
	t.Parallel()
	c, dir := startPlan(t, planTest(t, 3)), t.TempDir()
	gateway := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.plan.HTTP})

	for _, mode := range []string{"--resume", "--overwrite"} {
		erased, reused := "erased"+mode, "reused"+mode
		c.putWhole(erased, "old@e", 1, "")
		c.putWhole(reused, "old@e", 1, "")
		c.mustTandem("backup", dir)
		c.mustTandem("user", "delete", erased)
		c.mustTandem("user", "delete", reused)

		var first sync.Once
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				first.Do(func() {
					c.mustTandem("user", "erase", "--yes", erased, reused)
					c.putWhole(reused, "new@e", 1, "")
				})
			}
			gateway.ServeHTTP(w, r)
		}))
		said, err := c.tandemCommand("restore", dir, mode, "--gateway", proxy.URL).CombinedOutput()
		t.Logf("%v: %s", err, said) // the new user is a difference
		proxy.Close()

		c.eventually(http.StatusNotFound, "GET", "/api/user/"+erased, "")
		c.expectWhole(reused, "new@e", "")
	}
}
