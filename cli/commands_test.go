package cli

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"tandem/client/httpapi"
)

func TestFlagsBeforeTheCommand(t *testing.T) {
	t.Parallel()
	for typed, want := range map[string]string{
		"--gateway u user list":             "user --gateway u list",
		"--ca=c -ojson --token user status": "status --ca=c -ojson --token user",
		"--token-file f import -- -o":       "import --token-file f -- -o",
		"-o json help user":                 "user --help",
		"--gateway u --help":                "--help",
		"--gateway":                         "",
		"":                                  "--help",
	} {
		if got := strings.Join(inGrammarOrder(strings.Fields(typed)), " "); got != want {
			t.Errorf("%q became %q, want %q", typed, got, want)
		}
	}
}

func TestTokenFlagsOverrideVariables(t *testing.T) {
	sent := make(chan string, 1)
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sent <- r.Header.Get("Authorization")
		fmt.Fprint(w, `{"count":1}`)
	}))
	defer gateway.Close()

	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("file\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("TANDEM_TOKEN", "variable")
	t.Setenv("TANDEM_TOKEN_FILE", file)

	for want, flags := range map[string][]string{"variable": nil, "file": {"--token-file", file},
		"flag": {"--token", "flag", "--token-file", file}} {
		var said strings.Builder
		if code := Run(append(flags, "--gateway", gateway.URL, "user", "count"), nil, &said, &said); code != 0 {
			t.Fatalf("%q: exit code %d: %s", flags, code, &said)
		}
		if got := <-sent; got != "Bearer "+want {
			t.Errorf("%q sent %q", flags, got)
		}
	}
}

func TestNegativeGroupIsNoFlag(t *testing.T) {
	t.Parallel()
	url := newRig(t, ample, ample).URL

	created := userOutput[httpapi.TaggedUser](t, url, "create", "--group", "-3", "--name", "A", "--email", "a@example.org")
	if created.Group != -3 {
		t.Errorf("created %+v", created)
	}
}

// expectUsageError checks that a command line is rejected with exit code 80. Under -short, it starts no process for one
// that the parser rejects.
func expectUsageError(t *testing.T, says string, args ...string) {
	t.Helper()
	if testing.Short() {
		var said strings.Builder
		code, ordered := 0, inGrammarOrder(args)
		parser := kong.Must(&commands{}, append(grammarOptions(&said, &said), withoutOtherCommands(ordered),
			kong.Exit(func(got int) { code = got }))...)
		_, err := parser.Parse(ordered)
		if parser.FatalIfErrorf(err); code == 80 && strings.Contains(said.String(), says) {
			return
		}
	}
	expectUsageExit(t, says, args...)
}

// expectUsageExit checks that a command's process exits with the code 80.
func expectUsageExit(t *testing.T, says string, args ...string) {
	t.Helper()
	command, said := startCommand(t, "unlimited", args...)
	if _ = command.Wait(); command.ProcessState.ExitCode() != 80 || !strings.Contains(said.String(), says) {
		t.Errorf("%q: got %v, want exit code 80 and %q: %s", args, command.ProcessState, says, said)
	}
}

func TestInvalidSinkFlagsAreUsageErrors(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	broker := strings.TrimPrefix(f.url, "http://")

	for flag, says := range map[string]string{
		"--kafka=" + f.url:          "expected host:port",
		"--kafka=127.0.0.1:99999":   "expected host:port",
		"--kafka-max-version=old":   "expected a Kafka release",
		"--kafka-retention=7d":      "expected forever, or a duration",
		"--kafka-retention=0":       "expected forever, or a duration",
		"--metrics-listen=9100":     "expected host:port",
		"--kafka-sasl=gssapi":       "expected plain",
		"--gateway=ftp://" + broker: "expected http://host:port",
	} {
		expectUsageError(t, says, "sink", "--gateway", f.url, "--kafka", broker, flag)
	}
}

func TestBackupDoesNotTakeACommandForADirectory(t *testing.T) {
	t.Parallel()
	f := newMockFeed(t)
	expectUsageError(t, `"verfy" looks like a command`, "backup", "verfy", f.dir, "--gateway", f.url)
	expectUsageError(t, "must be positive", "backup", f.dir, "--interval=0", "--gateway", f.url)

	for dir, valid := range map[string]bool{"list": false, "Verify": false, "veirfy": false, "craete": false,
		"./list": true, "./verify": true, "list/": true, "backups": true, "daily": true, "data": true, "2027": true} {
		if _, err := parseBackupDir(dir); (err == nil) != valid {
			t.Errorf("%s: got %v", dir, err)
		}
	}
}

func TestRepeatedFiltersAreUsageErrors(t *testing.T) {
	t.Parallel()
	gateway := newRig(t, ample, ample).URL

	for _, line := range []string{"user list --group=1 --group=2", "user list --email=a --group=1 --email=b",
		"user count --group=0 --group=0", "user count --email=a --email=b", "export --group=1 --group=2",
		"export --email=a --email=b", "changes --partition=0/3 --partition=1/3"} {
		expectUsageError(t, "can be given only once", append(strings.Fields(line), "--gateway", gateway)...)
	}
}

// The last line of the output is cobra's directive for what else the shell offers: 0 files, 4 nothing, 16 directories.
func TestCompletion(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"us":                      "user :4",
		"user c":                  "count create :4",
		"user update a --if-":     "--if-match :4",
		"user list --token-f":     "--token-file :4",
		"user get a -o ":          "table json :4",
		"user get ":               ":4",
		"status --watch --ca ":    ":0",
		"import ":                 ":0",
		"import --on-conflict=sk": "fail skip merge replace :4",
		"dev --dir ":              ":16",
		"completion ":             "bash zsh fish :4",
	} {
		var out strings.Builder
		code := Run(strings.Split("__completeNoDesc "+line, " "), nil, &out, io.Discard)
		if got := strings.Join(strings.Fields(out.String()), " "); code != 0 || got != want {
			t.Errorf("%q: exit code %d and %q, want %q", line, code, got, want)
		}
	}
}

func TestOnlyTheNamedCommandIsBuilt(t *testing.T) {
	t.Parallel()
	build := func(args ...string) []*kong.Node {
		return kong.Must(&commands{}, append(grammarOptions(io.Discard, io.Discard), withoutOtherCommands(args))...).Model.Children
	}

	all := build()
	for _, want := range all {
		if got := build(want.Name, "user"); len(got) != 1 || got[0].Name != want.Name {
			t.Errorf("%s: got %d commands, want only that one", want.Name, len(got))
		}
	}
	for _, first := range []string{"--help", "--version", "acceptloss", "User", "version-flag"} {
		if got := build(first); len(got) != len(all) {
			t.Errorf("%s: got %d commands, want all %d", first, len(got), len(all))
		}
	}
}

func TestAUsageErrorEndsTheProcess(t *testing.T) {
	t.Parallel()
	expectUsageExit(t, `did you mean "accept-loss"`, "acceptloss")
	expectUsageExit(t, "unknown flag --colour", "user", "list", "--colour")
}

// A gateway waits 5 s for its nodes, and only its response says what is wrong.
func TestStatusOutlastsTheGatewaysTimeout(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(5100 * time.Millisecond)
		fmt.Fprint(w, `{"health":"well"}`)
	}))
	defer server.Close()

	var log bytes.Buffer
	if code := runCommand("status", []string{"--gateway", server.URL, "--output", "json"}, nil, io.Discard, &log); code != 0 {
		t.Errorf("exit code %d: %s", code, log.String())
	}
}
