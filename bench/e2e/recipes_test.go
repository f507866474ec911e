package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestAccountRecipes sets a cluster up as docs/recipes.md says, and runs testdata/accounts_test.py on that page's code.
func TestAccountRecipes(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip(err)
	}
	t.Parallel()

	codeOf := func(heading, language string) (code string) {
		_, section, _ := strings.Cut(readManual(t, "docs/recipes.md"), "\n## "+heading+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
		for _, block := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(section, -1) {
			code += block[1]
		}
		return code
	}

	c, dir := startTest(t, 3), t.TempDir()
	for line := range strings.Lines(codeOf("Accounts", "sh")) {
		command, _, _ := strings.Cut(line, "#")
		c.mustTandem(strings.Fields(command)[1:]...)
	}
	for name, heading := range map[string]string{"recipe.py": "Python", "accounts.py": "Accounts"} {
		succeed(t, os.WriteFile(filepath.Join(dir, name), []byte(codeOf(heading, "python")), 0o600))
	}

	run := exec.CommandContext(t.Context(), "python3", "../testdata/accounts_test.py")
	run.Env = append(os.Environ(), "PYTHONPATH="+dir, "TANDEM_GATEWAY=http://"+c.plan.HTTP)
	if out, err := run.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
