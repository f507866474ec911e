package e2e

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tandem/cli/backup/manifest"
	"tandem/client/httpapi"
	"tandem/wire/api"
)

// startWithIndexes starts a new cluster with a value of --indexes.
func startWithIndexes(t *testing.T, indexes string) *testCluster {
	t.Helper()
	plan := planTest(t, 3)
	plan.Indexes = indexes
	plan.Flags = []string{"--event-retention", "1h"}

	return startPlan(t, plan)
}

// tandemSays runs a command that must exit with a code and print some texts, and returns all that it printed.
func (c *testCluster) tandemSays(code int, args []string, texts ...string) string {
	c.t.Helper()
	command := c.tandemCommand(args...)
	out, _ := command.CombinedOutput()

	isMissing := func(text string) bool { return !bytes.Contains(out, []byte(text)) }
	if got := command.ProcessState.ExitCode(); got != code || slices.ContainsFunc(texts, isMissing) {
		c.t.Fatalf("tandem %q exited with %d, want %d and %q:\n%s", args, got, code, texts, out)
	}

	return string(out)
}

// account returns the JSON of a user with an email, and the attribute nick unless that is empty.
func account(id, email, nick string) string {
	text := fmt.Sprintf(`{"id":%q,"name":"n","email":%q,"group":1`, id, email)
	if nick != "" {
		text += fmt.Sprintf(`,"attributes":{"nick":%q}`, nick)
	}

	return text + "}\n"
}

func accountsFile(t *testing.T, users ...string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "users.ndjson")
	if err := os.WriteFile(path, []byte(strings.Join(users, "")), 0o600); err != nil {
		t.Fatal(err)
	}

	return path
}

// setAccounts creates or replaces users, in no particular order.
func (c *testCluster) setAccounts(users ...string) {
	c.t.Helper()
	file := accountsFile(c.t, users...)
	c.mustTandem("import", file, "--on-conflict", "replace", "--rejected", file+".rejected")
}

func (c *testCluster) expectAccounts(want ...string) {
	c.t.Helper()
	if got := c.exportedUsers(); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		c.t.Fatalf("got the users\n%.2000s\nwant\n%.2000s", strings.Join(got, ""), strings.Join(want, ""))
	}
}

// backUpNow brings a backup up to date, and returns the flag that selects its state after the next run.
func (c *testCluster) backUpNow(dir string) string {
	c.t.Helper()
	c.mustTandem("backup", dir)
	at := time.Now().Format(time.RFC3339Nano)
	time.Sleep(2 * time.Millisecond) // so that later writes fall in a later millisecond

	return "--at=" + at
}

// changeUniqueEmail creates or drops the constraint on the email, and waits for the result.
func (c *testCluster) changeUniqueEmail(change func(httpapi.Client, string) (api.IndexChange, error)) {
	c.t.Helper()
	var begun api.IndexChange
	gateway, err := httpapi.New(httpapi.Flags{Gateway: "http://" + c.plan.HTTP}, time.Minute)
	if err == nil {
		begun, err = change(gateway, "email")
	}
	if err == nil {
		_, err = httpapi.AwaitConstraint(gateway, "email", begun.Revision, time.Minute, nil)
	}
	succeed(c.t, err)
}

func TestImportRejectsSharedValuesInEveryMode(t *testing.T) {
	t.Parallel()
	c := startWithIndexes(t, "email:unique,attributes.nick:unique")

	// The rivals of the last users of one batch are the first of the next, and two more are in their rivals' batch.
	var file, want []string
	for i := range 500 {
		want = append(want, account(fmt.Sprint("u", i), fmt.Sprint(i, "@x"), ""))
	}
	file = slices.Clone(want)
	for i := range 40 {
		file = append(file, account(fmt.Sprint("rival", i), fmt.Sprint(499-i, "@X"), ""))
	}
	want = append(want, account("a", "a@x", "ace"))
	file = append(file, account("a", "a@x", "ace"), account("b", "a@x", ""), account("c", "c@x", "ace"))
	path := accountsFile(t, file...)

	for _, run := range []struct{ flags, says string }{
		{"--on-conflict=fail", "501 created, 0 changed, 0 skipped, 42 rejected"},
		{"--on-conflict=skip", "0 created, 0 changed, 501 skipped, 42 rejected"},
		{"--on-conflict=replace", "0 created, 501 changed, 0 skipped, 42 rejected"},
		{"--first=2", "500 created, 0 changed, 0 skipped, 42 rejected"},
	} {
		rejected := filepath.Join(t.TempDir(), "rejected")
		said := c.tandemSays(1, []string{"import", path, run.flags, "--rejected", rejected}, run.says, "email")
		saved, _ := os.ReadFile(rejected)

		if strings.Contains(said, "--on-conflict") ||
			bytes.Count(saved, []byte(`"status":409,"code":"not_unique","field":"email"`)) != 41 ||
			!bytes.Contains(saved, []byte(`{"line":543,"status":409,"code":"not_unique","field":"attributes.nick"`)) {
			t.Errorf("%s printed:\n%s\nand saved:\n%s", run.flags, said, saved)
		}
		c.expectAccounts(want...)
	}
}

func TestRestoreRecreatesConstraintsAndNamesDuplicates(t *testing.T) {
	t.Parallel()
	source, dir := startTest(t, 3), t.TempDir()
	expectFormat := func(format int) {
		t.Helper()
		text, err := os.ReadFile(filepath.Join(dir, manifest.Name))
		if !bytes.HasPrefix(text, fmt.Appendf(nil, `{"format":%d,`, format)) {
			t.Fatalf("want format %d, got %.20s, %v", format, text, err)
		}
	}

	users := []string{account("a", "both@x", ""), account("b", "BOTH@x", ""), account("c", "c@x", "")}
	source.setAccounts(users...)
	source.backUpNow(dir)
	expectFormat(1)

	source.changeUniqueEmail(httpapi.CreateConstraint)
	source.backUpNow(dir)
	expectFormat(2)
	source.tandemSays(0, []string{"restore", dir, "--dry-run"}, "email would be made unique")

	t.Run("into a cluster without the constraint", func(t *testing.T) {
		c := startTest(t, 3)
		for _, restore := range [][]string{{"restore", dir}, {"restore", dir, "--resume"}} {
			c.tandemSays(5, restore, `"both@x": a b`, "index create 'email' --unique")
			c.expectAccounts(users...)
		}
		c.eventually(http.StatusConflict, "POST", "/api/user", account("d", "c@x", ""))

		// A verified constraint serves counts by email, which a backup must not take for an index.
		c.mustTandem("user", "delete", "b")
		c.changeUniqueEmail(httpapi.CreateConstraint)
		c.eventually(http.StatusOK, "GET", "/api/user/count?email=c@x", "")
		clean := t.TempDir()
		c.backUpNow(clean)
		if said := c.tandemSays(0, []string{"restore", clean, "--resume"}, "email is unique"); strings.Contains(said, "index") {
			t.Errorf("the restore created an index: %s", said)
		}
	})

	t.Run("into a cluster with the constraint", func(t *testing.T) {
		c := startWithIndexes(t, "email:unique")
		said := c.tandemSays(5, []string{"restore", dir}, "3 users created", "was restored without its email", `user "a"`,
			`user "b"`)
		if strings.Contains(said, `user "a" was restored without`) {
			c.expectAccounts(account("a", "", ""), users[1], users[2])
		} else {
			c.expectAccounts(users[0], account("b", "", ""), users[2])
		}

		c.changeUniqueEmail(httpapi.DropConstraint)
		c.tandemSays(0, []string{"restore", dir, "--overwrite", "--dry-run"}, "email was unique at that time")
		c.mustTandem("restore", dir, "--overwrite")
		c.expectAccounts(users...)
	})
}

func TestUndoGivesUniqueValuesBack(t *testing.T) {
	t.Parallel()
	c, dir := startWithIndexes(t, "email:unique,attributes.nick:unique"), t.TempDir()

	var want, blank []string
	for _, id := range strings.Fields("a b c d e f g h i j k") {
		want, blank = append(want, account(id, id+"@x", id)), append(blank, account(id, "", ""))
	}
	c.setAccounts(want...)
	at := c.backUpNow(dir)

	c.setAccounts(blank...)
	c.mustTandem("user", "delete", "k")
	c.setAccounts(account("a", "b@x", "a"), account("b", "a@x", "b"), // a swap
		account("c", "d@x", "c"), account("d", "e@x", "d"), account("e", "c@x", "e"), // a cycle
		account("f", "g@x", "f"), account("g", "h@x", "g"), account("h", "other@x", "h"), // a chain
		account("i", "i@x", "j"), account("j", "j@x", "i"), // a swap of attributes
		account("newer", "k@x", ""))
	c.backUpNow(dir)
	accident := c.exportedUsers()
	undo := func(flags ...string) []string { return append([]string{"restore", dir, at, "--overwrite"}, flags...) }

	// b is outside the selection, and h cannot have its email while g stays as it is.
	const outside = `left as it is: the email "a@x" belongs to user "b"`
	const behind = `left as it is: the email "h@x" belongs to user "g"`
	c.tandemSays(0, undo("--id=a,g,h", "--dry-run"), `user "a" would be `+outside, `user "h" would be `+behind, " 0 changed")
	c.tandemSays(5, undo("--id=a,g,h"), `user "a" is `+outside, `user "h" is `+behind, " 0 changed")
	c.tandemSays(0, undo("--dry-run"), `user "k" would be left`, `user "newer"`, "0 users would be created, 10 changed")
	c.tandemSays(0, undo("--dry-run", "--prune"), "1 user would be created, 10 changed and 1 deleted")
	c.expectAccounts(accident...)

	// The proxy fails for good after the first batch in which a user gives up its email.
	var isBroken atomic.Bool
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.plan.HTTP})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		if isBroken.Load() {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		isBroken.Store(bytes.Contains(body, []byte(`"name":"n","email":""`)))
		forward.ServeHTTP(w, r)
	}))
	defer proxy.Close()

	c.tandemSays(1, undo("--prune", "--gateway", proxy.URL), "may lack a unique value until the undo is repeated")
	c.tandemSays(0, undo("--prune"))
	c.expectAccounts(want...)

	c.setAccounts(blank...)
	c.mustTandem("user", "delete", "k")
	c.setAccounts(accident...)
	c.tandemSays(0, undo("--prune"), "1 user created, 10 changed and 1 deleted; 0 were")
	c.expectAccounts(want...)

	// The backup has followed a log that is full of reservations.
	c.backUpNow(dir)
	c.mustTandem("backup", "verify", dir)
	c.tandemSays(0, []string{"restore", dir, "--overwrite", "--prune"}, "0 changed and 0 deleted; 11 were")
}
