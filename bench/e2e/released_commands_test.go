package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	shortFlag   = regexp.MustCompile(`(?m)^ +(-[a-zA-Z]), --`)
	negatedFlag = regexp.MustCompile(`(?m)^ +--\[no-\]([a-z-]+)`)
)

// surveyCommands returns the commands of a build, their flags, and the environment variable of each flag.
func surveyCommands(t *testing.T, bin string) offers {
	var commands []string
	for _, program := range []string{"node", "gateway", "bench", "tandem"} {
		commands = append(commands, listedCommands(t, bin, program)...)
	}

	found := offers{}
	for _, command := range commands {
		out, err := commandOf(bin, command, "--help").Output()
		help := string(out)
		if err != nil || !strings.HasPrefix(help, "Usage: "+command) {
			t.Fatalf("%s --help: %v\n%s", command, err, help)
		}

		found.add("command", command)
		for name, row := range helpSettings(help) {
			found.add("flag", command, name)
			if row.env != "" {
				found.add("flag", command, name, "$"+row.env)
			}
		}
		for _, m := range shortFlag.FindAllStringSubmatch(help, -1) {
			found.add("flag", command, m[1])
		}
		for _, m := range negatedFlag.FindAllStringSubmatch(help, -1) {
			found.add("flag", command, "--no-"+m[1])
		}
	}

	return found
}

// commandOf prepares a command, such as "tandem status", of the binaries in a directory.
func commandOf(bin, command string, args ...string) *exec.Cmd {
	words := strings.Fields(command)
	return exec.Command(filepath.Join(bin, words[0]), append(words[1:], args...)...)
}

var flagLine = regexp.MustCompile(`^flag ([a-z][a-z -]*?) (--[a-z-]+)(?: \$([A-Z_]+))?$`)

// isHiddenFlag reports whether a line names a flag, or a flag's variable, that is accepted although --help omits it.
func isHiddenFlag(bin, line string) bool {
	m := flagLine.FindStringSubmatch(line)
	if m == nil {
		return false
	}
	command, name, variable := m[1], m[2], m[3]

	if variable == "" {
		out, err := commandOf(bin, command, name+"=1", "--help").CombinedOutput()

		// The flag exists if the command succeeds, or if it rejects the value 1 with an error that names it.
		return err == nil || strings.Contains(string(out), "error: "+name+": ")
	}

	// If the program reads the variable, its value appears in --print-config, or in an error that rejects the value.
	probe := commandOf(bin, command, "--print-config")
	probe.Env = append(os.Environ(), variable+"=probe")
	out, _ := probe.CombinedOutput()
	return strings.Contains(string(out), `"probe"`)
}
