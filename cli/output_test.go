package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"tandem/cli/internal/command"
	"tandem/cli/progress"
)

// grammar returns the tree of all commands.
func grammar() *kong.Node {
	return kong.Must(&commands{}, grammarOptions(io.Discard, io.Discard)...).Model.Node
}

func TestEveryCommandWithAResultTakesJSON(t *testing.T) {
	t.Parallel()
	withoutResult := []string{"sink", "aggregator", "completion"}
	withVariable := []string{"user", "status", "purge", "nodes", "index", "private", "accept-loss", "version",
		"allow-anonymous", "allow-one-disk", "init"}

	for _, command := range grammar().Leaves(true) {
		family := strings.Fields(command.Path())[0]
		flags := slices.Concat(command.AllFlags(true)...)
		i := slices.IndexFunc(flags, func(f *kong.Flag) bool { return f.Short == 'o' && f.EnumMap()["json"] })

		switch {
		case slices.Contains(withoutResult, family):
		case i < 0:
			t.Errorf("%s lacks -o json", command.Path())
		case slices.Contains(flags[i].Envs, "TANDEM_OUTPUT") != slices.Contains(withVariable, family):
			t.Errorf("%s: -o has the variables %q", command.Path(), flags[i].Envs)
		}
	}
}

// expectSummary runs a command with -o json, and checks that it prints one document with the given text in it.
func expectSummary(t *testing.T, code int, has string, args ...string) (ended command.Outcome) {
	t.Helper()
	var out, log strings.Builder
	got := Run(append([]string{"-o", "json"}, args...), nil, &out, &log)
	if err := json.Unmarshal([]byte(out.String()), &ended); err != nil || got != code || !strings.Contains(out.String(), has) {
		t.Fatalf("%q: exit code %d and %v, want %d and %s:\n%s%s", args, got, err, code, has, &out, &log)
	}
	return ended
}

func TestSummariesOfExportAndImport(t *testing.T) {
	t.Parallel()
	r, file := newRig(t, ample, ample), filepath.Join(t.TempDir(), "users")
	r.store.Fill(1001)
	onePage := r.behind(func(q *http.Request) int {
		if q.URL.Query().Get("after") != "" || q.Method == http.MethodPost {
			return http.StatusUnauthorized
		}
		return 0
	})

	stopped := expectSummary(t, ExitIncomplete, `"complete":false`, "export", file, "--gateway", onePage)
	expectSummary(t, 0, `"exported":1001,"attributesLeftOut":0,"complete":true`,
		append([]string{"export", file, "--gateway", r.URL}, stopped.Resume...)...)

	expectSummary(t, 0, `"dryRun":true,"created":1001,"valid":1001`, "import", file, "--dry-run", "--gateway", r.URL)
	expectSummary(t, ExitIncomplete, `"resume":["--first","1"]`, "import", file, "--gateway", onePage)
	expectSummary(t, command.Failed, `"rejected":1001,"rejectedFile":`, "import", file, "--rejected", file+".rejected",
		"--gateway", r.URL)
}

func TestSummariesOfBackupAndRestore(t *testing.T) {
	t.Parallel()
	f, r := newMockFeed(t), newRig(t, ample, ample)
	f.scripts <- f.line("copy", 0, "a", "old") + f.line("copy", 0, "b", "old") + caughtUp(1)
	restore := func(code int, has string, flags ...string) {
		t.Helper()
		expectSummary(t, code, has, append([]string{"restore", f.dir, "--gateway", r.URL}, flags...)...)
	}

	expectSummary(t, 0, `"copied":2,"changes":0`, "backup", f.dir, "--gateway", f.url)
	expectSummary(t, 0, `"until":"2026-01-05T09:00:01.000Z"}],"problems":[]`, "backup", "verify", f.dir)
	restore(0, `"dryRun":true,"created":2`, "--dry-run")
	restore(0, `"dryRun":false,"created":2`)

	r.Must(204, "DELETE", "/api/user/a", "")
	r.Must(201, "POST", "/api/user/", ada)
	restore(0, `"writes":[{"op":"create","id":"a","before":null,"after":{"id":"a"`, "--overwrite", "--dry-run")
	restore(command.Differs, `"unchanged":1,"differences":{"notInBackup":{"count":1,"examples":["13AE742"]}}`, "--resume")
	restore(0, `"deleted":1,"unchanged":2,"differences":{}`, "--overwrite", "--prune")
}

// The addresses have no scheme, so this also shows that none is needed.
func TestCommandsFailIfTheirOutputDoes(t *testing.T) {
	t.Parallel()
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer full.Close()

	f := newMockFeed(t)
	f.scripts <- f.line("copy", 0, "a", "old") + caughtUp(1)
	feed := " --gateway " + strings.TrimPrefix(f.url, "http://")
	gateway := " --gateway " + strings.TrimPrefix(newRig(t, ample, ample).URL, "http://")

	for _, line := range []string{"version", "completion bash", "backup DIR" + feed, "backup verify DIR",
		"restore DIR" + gateway, "user list" + gateway, "export" + gateway, "import /dev/null -o json" + gateway} {
		args := strings.Fields(line)
		if i := slices.Index(args, "DIR"); i >= 0 {
			args[i] = f.dir
		}

		var log strings.Builder
		if code := Run(args, nil, full, &log); code == 0 || strings.Count(log.String(), command.ErrOutput.Error()) != 1 {
			t.Errorf("%s: exit code %d: %s", line, code, &log)
		}
	}
}

func TestMessagesEscapeWhatTheyQuote(t *testing.T) {
	t.Parallel()
	const raw, shown = "\x1b[2J\u202e", `\x1b[2J\u202e`

	var log strings.Builder
	display := progress.Start(&log)
	progress.Note(display, raw)
	fmt.Fprintln(progress.Notes(display), raw)
	progress.Stop(display)
	if want := strings.Repeat(shown+"\n", 2); log.String() != want {
		t.Errorf("got %q, want %q", &log, want)
	}

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"detail":"\u001b[2J\u202e"}`, http.StatusBadRequest)
	}))
	defer server.Close()
	for command, code := range map[string]int{"export": ExitIncomplete, "changes": command.Failed, "status": ExitUnreachable} {
		expectRun(t, code, shown, command, "--gateway", server.URL)
	}
}

func TestSummariesOfOneUser(t *testing.T) {
	t.Parallel()
	f, r := newMockFeed(t), newRig(t, ample, ample)
	f.scripts <- f.line("copy", 0, "a", "old") + caughtUp(1)

	expectRun(t, 0, "1 user copied and 0 changes", "backup", f.dir, "--gateway", f.url)
	r.run(t, 0, "has 1 user\n", "restore", f.dir, "--dry-run")
	r.run(t, 0, "1 user restored", "restore", f.dir)
	r.run(t, command.Failed, "it has 1 user;", "restore", f.dir)
	r.run(t, 0, "0 users created; 1 existed already and was left", "restore", f.dir, "--resume")
	r.run(t, 0, "1 is as in the backup", "restore", f.dir, "--overwrite", "--dry-run")
}
