package proc

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"
)

func TestNamesAreChecked(t *testing.T) {
	for _, name := range []string{"a", "db-0", "Tandem_2.test", strings.Repeat("n", NameMost)} {
		if err := CheckName("--cluster", name); err != nil {
			t.Error(err)
		}
	}
	for _, name := range []string{"", "a b", "a\n", "ä", "a,b", "a=b", "a b", strings.Repeat("n", NameMost+1)} {
		if err := CheckName("--cluster", name); !errors.Is(err, ErrSettings) || !strings.Contains(err.Error(), "--cluster") {
			t.Errorf("%.80q: %v", name, err)
		}
	}
}

func TestNodesAreParsed(t *testing.T) {
	want := []Member{{Name: "a", Address: "h:1"}, {Name: "b", Address: "[::1]:2"}, {Name: "c", Address: "h:65535"}}
	if got, err := ParseNodes("a=h:1, b=[::1]:2,c=h:65535"); err != nil || !slices.Equal(got, want) {
		t.Errorf("%v, %v", got, err)
	}
	for text, says := range map[string]string{"": "name=host:port", "a=h:1,c": "name=host:port", "=h:1": "letters",
		"a=h": "name=host:port", "a=h:0": "ports from 1", "a=h:99999": "ports from 1", "a b=h:1": "letters",
		"a=h:1,a=h:2": "repeats", "a=h:1,b=h:1": "repeats"} {
		if _, err := ParseNodes(text); !errors.Is(err, ErrSettings) || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v, expected %q", text, err, says)
		}
	}
}

func TestLimitsAreChecked(t *testing.T) {
	for found, fits := range map[time.Duration]bool{0: false, 1: true, 2: true, 3: false} {
		err := Within("--try", found, 1, 2)
		if (err == nil) != fits || err != nil && !errors.Is(err, ErrSettings) {
			t.Errorf("%v: %v", found, err)
		}
	}
	if err := Within("--try", 3, 1, 2); !strings.Contains(err.Error(), "--try: expected 1 to 2, found 3") {
		t.Error(err)
	}
}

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
