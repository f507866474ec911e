package e2e

import (
	"maps"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// flagRow is what is documented about a flag: its environment variable, if it has one, and its default.
type flagRow struct{ env, def string }

var (
	helpFlag = regexp.MustCompile(`^ +(?:-[a-zA-Z], )?--(\[no-\])?([a-z-]+)(?:=(.*?))?(?:  +|$)`)
	helpEnv  = regexp.MustCompile(`\(\$([A-Z_]+)\)`)
)

// helpDefault returns the default that --help shows after a flag's equals sign, or "" for a placeholder. In a default,
// strings are quoted, numbers and durations begin with a digit, and lists end in an ellipsis.
func helpDefault(value string) string {
	list, isList := strings.CutSuffix(value, ",...")
	text, err := strconv.Unquote(value)
	switch {
	case err == nil:
		return text
	case isList && strings.ToUpper(list[:1]) != list[:1], value[0] >= '0' && value[0] <= '9', value[0] == '-':
		return list
	}
	return ""
}

// helpSettings parses the flags in --help output.
func helpSettings(help string) map[string]flagRow {
	all, last := map[string]flagRow{}, ""
	for line := range strings.Lines(help) {
		line = strings.TrimRight(line, "\n")
		if m := helpFlag.FindStringSubmatch(line); m != nil {
			last = "--" + m[2]
			def := "off"
			if m[3] != "" {
				def = helpDefault(m[3])
			} else if m[1] != "" {
				def = "on"
			}
			all[last] = flagRow{def: def}
		}
		if m := helpEnv.FindStringSubmatch(line); m != nil {
			all[last] = flagRow{m[1], all[last].def}
		}
	}
	return all
}

// helpOf returns a program's --help output.
func helpOf(t *testing.T, program string) string {
	words := append(strings.Fields(program), "--help")
	out, err := exec.Command(filepath.Join(binaries, words[0]), words[1:]...).Output()
	if err != nil {
		t.Fatal(program, err)
	}
	return string(out)
}

// helpSettings parses kong's help format: quoted strings, numbers, lists, switches and placeholders.
func TestHelpOutputIsParsed(t *testing.T) {
	t.Parallel()
	got := helpSettings("Flags:\n  -h, --help                 Show it.\n" +
		"      --listen=\"a:1\"         Address\n                             ($TANDEM_LISTEN).\n" +
		"      --nodes=db-0=host:port,…\n                             All ($TANDEM_NODES).\n" +
		"      --[no-]check           Check ($T_CHECK).\n      --kinds=kill,term,...\n" +
		"                             Kinds.\n      --sizes=3,5,...        Sizes.\n      --names=NAMES,...      Names.\n" +
		"      --wait=30s             Wait (default: long).\n      --fault='kill db-1 at 10s; …'\n")
	want := map[string]flagRow{"--help": {"", "off"}, "--listen": {"TANDEM_LISTEN", "a:1"},
		"--nodes": {"TANDEM_NODES", ""}, "--check": {"T_CHECK", "on"}, "--kinds": {"", "kill,term"},
		"--sizes": {"", "3,5"}, "--names": {"", ""}, "--wait": {"", "30s"}, "--fault": {"", ""}}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
