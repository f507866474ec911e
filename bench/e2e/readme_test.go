package e2e

import (
	"compress/gzip"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// readManual returns the given pages, whose paths are relative to the repository, as one text.
func readManual(t *testing.T, pages ...string) string {
	t.Helper()
	all := ""
	for _, page := range pages {
		text, err := os.ReadFile(filepath.Join("..", "..", page))
		if err != nil {
			t.Fatal(err)
		}
		all += string(text)
	}
	return all
}

// TestREADMECalls runs the README's six calls, changing only their address. The next block has a line of each
// call's output. The calls must leave no user behind, because the other pages use the same id and email.
func TestREADMECalls(t *testing.T) {
	t.Parallel()
	_, section, _ := strings.Cut(readManual(t, "README.md"), "## The six calls")
	blocks := fence.FindAllStringSubmatch(section, 2)
	if len(blocks) < 2 || blocks[1][1] != "text" {
		t.Fatal("README.md shows no calls with their outputs")
	}
	c := startTest(t, 3)
	parts := strings.Split(strings.ReplaceAll(blocks[0][3], "127.0.0.1:8080", c.plan.HTTP), "\ncurl ")
	variables, calls := parts[0], parts[1:]
	shown := strings.Split(strings.TrimSpace(blocks[1][3]), "\n")
	if len(calls) != 6 || len(shown) != 6 {
		t.Fatalf("got the calls %q and the outputs %q, want six of each", calls, shown)
	}

	for i, call := range calls {
		script := variables + "\ncurl -sS --fail --noproxy '*' " + call
		output, err := exec.CommandContext(t.Context(), "sh", "-c", script).CombinedOutput()
		if err != nil || !shownLines(shown[i]).MatchString(strings.ReplaceAll(string(output), "\r", "")) {
			t.Errorf("curl %s: got the error %v and\n%s", call, err, output)
		}
	}
	if left := c.must(200, "GET", "/api/user", "").body; strings.TrimSpace(left) != "[]" {
		t.Errorf("got the users %s after the calls, want none", left)
	}
}

// TestREADMELogin copies the files that the README's login example links to, and runs its commands beside them.
func TestREADMELogin(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip(err)
	}
	_, section, _ := strings.Cut(readManual(t, "README.md"), "## Build a login")
	block := fence.FindStringSubmatch(section)
	if block == nil {
		t.Fatal("README.md shows no login")
	}
	dir := t.TempDir()
	for _, file := range regexp.MustCompile(`examples/python/\w+\.py`).FindAllString(section, -1) {
		succeed(t, os.WriteFile(filepath.Join(dir, filepath.Base(file)), []byte(readManual(t, file)), 0o600))
	}
	plan := planTest(t, 3)
	plan.Indexes = "email"
	c := startPlan(t, plan)

	output := ""
	for line := range strings.Lines(block[3]) {
		run := exec.CommandContext(t.Context(), "sh", "-c", line)
		run.Dir, run.Stdin = dir, strings.NewReader("a long password\n")
		run.Env = append(os.Environ(), "TANDEM_GATEWAY=http://"+c.plan.HTTP)
		printed, err := run.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", line, err, printed)
		}
		output = string(printed)
	}
	if !strings.Contains(output, "the password is changed") {
		t.Errorf("got %q from the last command, want a changed password", output)
	}
}

// TestREADMEExamples runs the documented examples that use the REST API, in order, changing only their addresses.
func TestREADMEExamples(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip(err)
	}
	c, dir := startTest(t, 3), t.TempDir()
	if err := os.Symlink(binaries, filepath.Join(dir, "bin")); err != nil {
		t.Fatal(err)
	}
	var auth0 strings.Builder
	zipper := gzip.NewWriter(&auth0)
	_, err := io.WriteString(zipper, `{"user_id":"auth0|1","name":"Kim","email":"kim@example.org","created_at":"2020-01-02T03:04:05.678Z"}`)
	if err = errors.Join(err, zipper.Close()); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"staff.csv":     "Full name;E-Mail;Group\r\nZoë Müller;zoe@example.org;3\r\n",
		"users.json.gz": auth0.String(),
		"accounts.ndjson": `{"id" : "1", "name" : "Jo", "email" : "jo@example.org", ` +
			`"created" : "2023-02-08T19:18:55.232732+00:00", "attributes" : {"roles" : ["admin"], "login_blocked" : null}}`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	pages := readManual(t, "docs/rest.md", "docs/import-export.md", "docs/operations.md")
	examples := regexp.MustCompile(`(?m)^(curl|bin/tandem (ex|im)port) (.*\\\n)*.*`).FindAllString(pages, -1)
	if len(examples) < 10 {
		t.Fatalf("got examples %q, want at least 10", examples)
	}
	here := strings.NewReplacer("127.0.0.1:8080", c.plan.HTTP, "curl ", "curl --fail --noproxy '*' ",
		"import ", "import --gateway http://"+c.plan.HTTP+" ", "export ", "export --gateway http://"+c.plan.HTTP+" ")
	all := ""
	for _, example := range examples {
		run := exec.CommandContext(t.Context(), "sh", "-c", here.Replace(example))
		run.Dir = dir
		output, err := run.CombinedOutput()
		if all += string(output); err != nil {
			t.Errorf("%s: %v\n%s", example, err, output)
		}
	}
	wanted := []string{"201 Created", `[{"id":"mary","name":"Mary Fairfax","email":"mary@fairfax.example","group":7}]`,
		`{"count":1}`, `{"status":201,`, "204 No Content", `"ready":true`, "0 created, 0 changed, 1 skipped, 0 rejected",
		"1 valid, 0 rejected", `"attributes":{"role":"admin","address":{"city":"London"}},"meta":{"etag":`,
		`"attributes":{"role":"admin","address":{"city":"London"},"credits":15,"roles":["editor"]}}]`, `{"status":200,"id":"mary"`}
	if !containsAll(all, wanted) {
		t.Errorf("got\n%s\nwant each of %q", all, wanted)
	}
}

// varying matches the parts of the "tandem status" output that differ between runs: times, ports, disk space, builds,
// the number of users, the number of shards that changed together, and the scrubber's progress.
var varying = regexp.MustCompile(`\d+ shards, different.*|\d{4}-\S+ \S+|:\d+\)|\d+ users|[\d.]+ GiB.*|(handed|took|db-1:) \d+ shards?`)

// statusLines returns the lines of a status without the varying parts and the column padding.
func statusLines(status string) (lines []string) {
	for line := range strings.Lines(varying.ReplaceAllString(status, "")) {
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	return lines
}

// TestREADMEStatus checks that the status of a cluster with db-1 down has every line that docs/operations.md shows.
func TestREADMEStatus(t *testing.T) {
	t.Parallel()
	shown := regexp.MustCompile("(?s)```text\n(DEGRADED.*?)```").FindStringSubmatch(readManual(t, "docs/operations.md"))
	if shown == nil {
		t.Fatal("docs/operations.md shows no status")
	}
	want := strings.FieldsFunc(strings.Join(statusLines(unwrapped(shown[1])), "\n"), func(r rune) bool {
		return r == '\n' || r == '…'
	})
	c, output := startTest(t, 3), ""
	c.must(200, "GET", "/status", "")
	c.kill(1)
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		if _, output = runGatewayStatus(t, c.plan.HTTP); containsAll(strings.Join(statusLines(output), "\n"), want) {
			return
		}
	}
	t.Errorf("docs/operations.md shows\n%s\nbut tandem status prints\n%s", shown[1], output)
}
