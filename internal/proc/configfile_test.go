package proc

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"
)

// testSettings has a setting of each type.
type testSettings struct {
	Name   string        `default:"db-0"`
	Wait   time.Duration `default:"80ms"`
	Size   int           `default:"5"`
	Warm   bool
	Places []string
	Ask    bool `env:"-"`
	FileSettings
}

// read parses settings as a program does, and returns what it prints in out.
func read(t *testing.T, args ...string) (got *testSettings, app *kong.Application, out string,
	err error) {
	t.Helper()
	got = &testSettings{}
	text := strings.Builder{}
	parser := kong.Must(got, kong.DefaultEnvars("PROCTEST"), ReadFile(), kong.Writers(&text, &text), kong.Exit(func(int) {}))
	_, err = parser.Parse(args)
	return got, parser.Model, text.String(), err
}

// write creates a configuration file.
func write(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "settings.yaml")
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestConfigFilePrecedence checks that flags and environment variables override the file, and that the output of
// --print-config is a valid file.
func TestConfigFilePrecedence(t *testing.T) {
	path := write(t, "# by hand\n---\nname: a\nwait: 2s\nsize: 7\nwarm: true\nplaces: [x, z]\n")
	t.Setenv("PROCTEST_SIZE", "8")
	want := testSettings{Name: "b", Wait: 2 * time.Second, Size: 8, Warm: true, Places: []string{"x", "z"}}
	for range 2 {
		got, _, out, err := read(t, "--config", path, "--name", "b", "--print-config")
		if err != nil || got.Name != want.Name || got.Wait != want.Wait || got.Size != want.Size || !got.Warm ||
			!slices.Equal(got.Places, want.Places) {
			t.Fatalf("found %+v, %v", got, err)
		}
		if out != "name: \"b\"\nwait: \"2s\"\nsize: 8\nwarm: true\nplaces: [\"x\",\"z\"]\n" {
			t.Fatalf("printed %s", out)
		}
		path = write(t, out)
	}
	t.Setenv("PROCTEST_CONFIG", path)
	if got, _, _, err := read(t); err != nil || got.Name != "b" {
		t.Errorf("named by the environment: found %+v, %v", got, err)
	}
}

// TestInvalidConfigFiles checks that each error says what is wrong.
func TestInvalidConfigFiles(t *testing.T) {
	for text, want := range map[string]string{
		"nmae: a": `unknown setting "nmae"`, "ask: true": `unknown setting "ask"`, "config: x": `unknown setting "config"`,
		"- a": "expected settings", "name: a\nname: b": "already set", "size: 1.5": "--size", "wait: 3": "--wait", "size: [1]": "--size",
		"size: 1\n---\nsize: 2": "another document", "name:": `"name" has no value`, "name: 1.10": `"name": expected a string`,
		"name: no": "put it in quotes", "name: [a, b]": "expected a single value", "name: Zo\xeb": "line 1 is binary or in another encoding",
		"size: 1\nname:\u00a0a\nwait: 1s": "could not find expected ':'",
		"places:\n- a: b":                 `expected a list of strings or a comma-separated string, found {"a":"b"}`,
	} {
		path := write(t, text)
		if _, _, _, err := read(t, "--config", path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: expected %s, found %v", text, want, err)
		}
	}
	if _, _, _, err := read(t, "--config", "/dev/null"); err == nil || !strings.Contains(err.Error(), "/dev/null is not a regular file") {
		t.Errorf("what is no file: %v", err)
	}
	if _, _, _, err := read(t, "--config", "/nowhere/x.yaml"); err == nil || !strings.Contains(err.Error(), "/nowhere/x.yaml") {
		t.Errorf("a file that is not there: %v", err)
	}
}

// TestRenewResetsSettingsThatNeedRestart checks that a changed setting which needs a restart keeps its old value, and
// is reported again on the next reload.
func TestRenewResetsSettingsThatNeedRestart(t *testing.T) {
	_, now, _, _ := read(t)
	for range 2 {
		got, next, _, err := read(t, "--name", "b", "--wait", "1s")
		taken, waiting := Renew(now, next, []string{"wait"})
		if err != nil || !slices.Equal(waiting, []string{"name"}) {
			t.Errorf("found %v, %v, %v", taken, waiting, err)
		}
		if now = next; got.Name != "db-0" || got.Wait != time.Second {
			t.Errorf("runs with %+v", got)
		}
	}
}

// TestConfigFilesAsPeopleSaveThem checks encodings, and the forms of a setting with several items.
func TestConfigFilesAsPeopleSaveThem(t *testing.T) {
	for _, text := range []string{
		"ring: a,b\nplaces: x,z\nroles: k=v\nlog-level: WARN\n",
		"\ufeff# mine\r\n---\r\nring: a, b\r\nplaces: x, z\r\nroles: {k: v}\r\n",
		"# Zoë\nring:\n  - a\n  - b\nplaces:\n- x\n- z\nroles: [k=v]",
		"\xff\xfe" + strings.Join(strings.Split("ring: [a, b]\r\nplaces: [x, z]\r\nroles: k=v\r\n", ""), "\x00") + "\x00",
	} {
		var got struct {
			Ring   string `sep:","`
			Places []string
			Roles  map[string]string `mapsep:","`
			LogSettings
			FileSettings
		}
		_, err := kong.Must(&got, kong.DefaultEnvars("PROCTEST"), ReadFile()).Parse([]string{"--config", write(t, text)})
		if err != nil || got.Ring != "a,b" || !slices.Equal(got.Places, []string{"x", "z"}) || got.Roles["k"] != "v" {
			t.Errorf("%q: found %+v, %v", text, got, err)
		}
	}
}

func (testSettings) Automatic() map[string]int { return map[string]int{"size": 12} }

func TestPrintedAutomaticSettingStaysAutomatic(t *testing.T) {
	_, _, out, _ := read(t, "--size=0", "--print-config")
	got, _, _, err := read(t, "--config", write(t, out))
	if !strings.Contains(out, "size: 0 # automatic: 12 here\n") || err != nil || got.Size != 0 {
		t.Errorf("printed\n%sand read it as %+v, %v", out, got, err)
	}
}

func TestPrintingFlagsFailWithoutAnOutput(t *testing.T) {
	var settings struct {
		Version VersionFlag
		FileSettings
	}
	_, closed := io.Pipe()
	closed.Close()

	for _, flag := range []string{"--version", "--print-config"} {
		parser := kong.Must(&settings, kong.Writers(closed, closed), kong.Exit(func(int) {}))
		if _, err := parser.Parse([]string{flag}); err == nil {
			t.Errorf("%s succeeds", flag)
		}
	}
}
