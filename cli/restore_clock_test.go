package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"tandem/cli/backup/manifest"
	"tandem/wire/api"
)

func TestAmbiguousTimeIsRefused(t *testing.T) {
	t.Parallel()
	const day = 86400

	// The backup runs at the seconds 100, 200 and 300. Each write names the user after its date.
	for name, c := range map[string]struct {
		runs          [2][]int
		at, certain   int // certain is 0 if no earlier time is
		ahead, behind string
	}{
		"briefly ahead":       {[2][]int{{110}, {day, 220, 240}}, 230, 110, "220", "110"},
		"ahead, then idle":    {[2][]int{{day}, {}}, 250, 100, "86400", "copy"},
		"ahead for good":      {[2][]int{{250}, {290}}, 210, 100, "250", "copy"},
		"ahead within a run":  {[2][]int{{110, 180, 130}, {}}, 120, 110, "110", "110"},
		"behind within a run": {[2][]int{{110, 150, 120, 190}, {}}, 160, 110, "120", "120"},
		"behind for good":     {[2][]int{{}, {-day}}, 150, 0, "-86400", "copy"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newMockFeed(t)
			f.backUp(f.line("copy", 0, "a", "copy") + caughtUp(100))
			for i, dates := range c.runs {
				script := ""
				for _, date := range dates {
					script += f.line("update", date, "a", fmt.Sprint(date))
				}
				f.backUp(script + caughtUp(200+100*i))
			}

			said := expectRun(t, 1, "is ambiguous", "restore", f.dir, "--dry-run", atSecond(c.at))
			expectRun(t, 0, "", "restore", f.dir, "--dry-run")
			if c.certain > 0 {
				expectRun(t, 0, "", "restore", f.dir, "--dry-run", atSecond(c.certain))
				if !strings.Contains(said, "--at "+manifest.FormatTime(mockTime(c.certain))) {
					t.Errorf("second %d is not offered: %s", c.certain, said)
				}
			}

			offers := strings.Split(said, "--lines ")
			for i, want := range []string{c.ahead, c.behind} {
				expectRestored(t, map[string]int{want: 1}, f.dir, atSecond(c.at), "--lines", strings.Fields(offers[i+1])[0])
			}
		})
	}
}

func TestChosenLinesAreCheckedAndResumed(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	f.shards = 1
	f.backUp(f.users("copy", 0, 0, 3000, "old") + caughtUp(1))
	f.backUp(f.users("update", 900, 0, 10, "ahead") + caughtUp(10))

	expectRun(t, 1, "expected 3000 to 3010 lines", "restore", f.dir, "--dry-run", atSecond(5), "--lines=0=7")
	expectRun(t, 1, "expected a shard", "restore", f.dir, "--dry-run", atSecond(5), "--lines=0=3000,1=0")
	expectUsageError(t, "--lines needs --at", "restore", f.dir, "--lines=0=3000")

	target, resume := interruptedRestore(t, f, atSecond(5), "--lines=0=3004")
	target.run(t, 0, "verified", append([]string{"restore", f.dir}, resume...)...)
	target.expectNames(t, map[string]int{"old": 2996, "ahead": 4})
}

func TestGatewayThatIsAheadExtendsNoBackupIntoTheFuture(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	tomorrow := int(time.Since(mockTime(0)).Seconds()) + 86400
	f.backUp(caughtUp(1))
	f.backUp(caughtUp(tomorrow))

	expectRun(t, 1, "does not cover", "restore", f.dir, "--dry-run", atSecond(tomorrow-3600))
}

// withStatus returns the URL of a gateway that has the given status, and is otherwise the mock.
func withStatus(f *mockFeed, status api.Overview) string {
	status.Health = api.HealthDegraded
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/status" {
			_ = json.NewEncoder(w).Encode(status)
		} else {
			f.handler.ServeHTTP(w, r)
		}
	}))
	f.t.Cleanup(server.Close)

	return server.URL
}

// At second 20, the gateway's clock is wrong by an hour. Ours cannot tell, as if it ran on the same machine.
func TestBackupGoesByTheNodesClocks(t *testing.T) {
	t.Parallel()
	for _, skew := range []int{3600, -3600} {
		f := newMockFeed(t)
		f.backUp(f.users("copy", 0, 0, 5, "old") + caughtUp(10))

		f.scripts <- resetAll() + caughtUp(20+skew)
		gateway := withStatus(f, api.Overview{At: mockTime(20 + skew), ClockSkew: int64(skew)})
		expectRun(t, 0, manifest.FormatTime(mockTime(20)), "backup", f.dir, "--keep=1m", "--gateway", gateway)
		f.backUp(caughtUp(30))
		expectRestored(t, map[string]int{"old": 5}, f.dir, atSecond(10))
	}
}

func TestUndoRefusesARelativeTimeFromAWrongClock(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	f.backUp(caughtUp(1))
	gateway := withStatus(f, api.Overview{At: time.Now().Add(48 * time.Hour)})

	for _, at := range []string{"10m ago", "10:30Z"} {
		expectRun(t, 1, "by the cluster's", "restore", f.dir, "--overwrite", "--at", at, "--gateway", gateway)
	}
}
