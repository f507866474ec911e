package proc

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"
)

func TestAliasWorksInEverySource(t *testing.T) {
	for name, c := range map[string]struct {
		args []string
		env  map[string]string
		file string
	}{
		"flag":                        {args: []string{"--linger", "3s"}},
		"variable":                    {env: map[string]string{"PROCTEST_LINGER": "3s"}},
		"file":                        {file: "linger: 3s"},
		"new variable beats old":      {env: map[string]string{"PROCTEST_LINGER": "1s", "PROCTEST_WAIT": "3s"}},
		"old variable beats file":     {env: map[string]string{"PROCTEST_LINGER": "3s"}, file: "wait: 1s"},
		"old flag beats new variable": {args: []string{"--linger=3s"}, env: map[string]string{"PROCTEST_WAIT": "1s"}},
	} {
		t.Run(name, func(t *testing.T) {
			for key, value := range c.env {
				t.Setenv(key, value)
			}
			if c.file != "" {
				c.args = append(c.args, "--config", write(t, c.file))
			}

			if got, _, _, err := read(t, c.args...); err != nil || got.Wait != 3*time.Second {
				t.Errorf("got %v, %v; want 3s", got.Wait, err)
			}
		})
	}
}

func TestAliasIsHidden(t *testing.T) {
	for _, flag := range []string{"--help", "--print-config"} {
		_, _, out, _ := read(t, flag)
		if !strings.Contains(out, "wait") || strings.Contains(strings.ToLower(out), "linger") {
			t.Errorf("%s printed:\n%s", flag, out)
		}
	}
}

func TestReloadReportsAliasByNewName(t *testing.T) {
	_, current, _, _ := read(t)
	_, next, _, err := read(t, "--config", write(t, "linger: 3s"))

	if applied, _ := Renew(current, next, []string{"wait"}); err != nil || !slices.Equal(applied, []string{"wait"}) {
		t.Errorf("applied %v, %v", applied, err)
	}
}

func TestAliasVariableOfSubcommand(t *testing.T) {
	var flags struct {
		Run struct {
			MaxStall int `aliases:"most-stall"`
		} `cmd:""`
	}
	t.Setenv("PROCTEST_MOST_STALL", "7")

	if _, err := kong.Must(&flags, Envars("PROCTEST")).Parse([]string{"run"}); err != nil || flags.Run.MaxStall != 7 {
		t.Errorf("got %d, %v; want 7", flags.Run.MaxStall, err)
	}
}
