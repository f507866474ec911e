package shell

import (
	"os/exec"
	"testing"
)

// The words are spelled out, so that the test also guards the shells that a machine lacks.
func TestWordsStayTextInEveryShell(t *testing.T) {
	for text, want := range map[string]string{
		"a=b:1,c=d:2": "a=b:1,c=d:2",
		"":            "''",
		"$(echo ran)": "'$(echo ran)'",
		"=sh":         "'=sh'",
		"[::1]:7400":  "'[::1]:7400'",
		"O'Roth":      `'O'\''Roth'`,
		`CORP\\tom`:   `'CORP'\\''\\'tom'`,
		`\'; echo #`:  `''\\''\''; echo #'`,
	} {
		word := Word(text)
		if word != want {
			t.Errorf("%q became %s, want %s", text, word, want)
		}

		for _, shell := range []string{"sh", "bash", "zsh", "fish"} {
			if _, err := exec.LookPath(shell); err != nil {
				continue
			}
			if got, err := exec.Command(shell, "-c", "printf '<%s>' "+word).Output(); string(got) != "<"+text+">" {
				t.Errorf("%s reads %s as %s (%v), want %q", shell, word, got, err, text)
			}
		}
	}
}
