package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"tandem/cli/dev"
	"tandem/client"
	"tandem/client/clienttest"
)

func TestClustersForApplications(t *testing.T) {
	if ranInOwnProcess(t) {
		return
	}

	succeed(t, buildAll())
	t.Setenv("PATH", binaries+":"+os.Getenv("PATH"))
	t.Setenv("TANDEM_CERTS", "/nonexistent")

	var clusters []clienttest.Cluster
	t.Cleanup(func() {
		for _, c := range clusters {
			succeed(t, dev.CheckFree(strings.TrimPrefix(c.URL, "http://")))
		}
	})

	for range 2 {
		c := clienttest.Start(t, clienttest.Options{Indexes: "email:unique,attributes.org", Private: []string{"password"}})
		clusters = append(clusters, c)
		ada := client.User{Email: "ada@example.org", Attributes: []byte(`{"password":"hash"}`)}
		created, err := c.Client.Create(t.Context(), ada)
		succeed(t, err)
		for _, url := range []string{c.URL, c.DirectURL} {
			reader, ids := connect(t, url, client.Options{}), []string{created.ID}
			if got, err := reader.GetMany(t.Context(), ids); len(got) != 1 || got[0].Attributes != nil {
				t.Errorf("%s: got %+v and %v, want no password", url, got, err)
			}
			if got, err := reader.WithPrivate().GetMany(t.Context(), ids); len(got) != 1 || got[0].Attributes == nil {
				t.Errorf("%s: got %+v and %v, want the password", url, got, err)
			}
		}

		sources := sourceCounter{}
		counter := connect(t, c.URL, client.Options{Transport: sources})
		succeed(t, errOf(counter.Count(t.Context(), client.Query{Filter: "attributes.org=1"})))
		if sources["index"] != 1 {
			t.Errorf("got the sources %v, want the index", sources)
		}
		wantClass(t, errOf(connect(t, c.DirectURL, client.Options{}).Create(t.Context(), ada)), client.ErrNotUnique, "email")
	}
}

// The test runs itself as an application's test, which fails to start a cluster or is killed.
func TestFailingApplicationsLeaveNoCluster(t *testing.T) {
	if indexes := os.Getenv("APP_INDEXES"); indexes != "" {
		fmt.Print(clienttest.Start(t, clienttest.Options{Indexes: indexes}).URL)
		succeed(t, syscall.Kill(os.Getpid(), syscall.SIGKILL))
	}

	t.Parallel()
	succeed(t, buildAll())
	for indexes, want := range map[string]string{"email": "http://", "height": `"height"`} {
		dir := t.TempDir()
		app := exec.Command(os.Args[0], "-test.run", t.Name())
		app.Env = append(os.Environ(), "APP_INDEXES="+indexes, "TMPDIR="+dir, "GOTMPDIR="+dir, "PATH="+binaries+":"+os.Getenv("PATH"))
		out, err := app.Output()
		if err == nil || !strings.Contains(string(out), want) {
			t.Fatalf("got %v and %q, want a failure and %q", err, out, want)
		}

		awaitText(t, "the remaining files", func() (string, error) {
			files, err := filepath.Glob(dir + "/*/*")
			return fmt.Sprint(files), err
		}, "[]")
		if gateway, started := strings.CutPrefix(string(out), "http://"); started {
			succeed(t, dev.CheckFree(gateway))
		}
	}
}
