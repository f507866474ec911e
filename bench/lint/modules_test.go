package lint

import (
	"encoding/json"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// unitTestLibraries are linked into tests that use their packages' unexported names, and so cannot leave the module.
var unitTestLibraries = []string{"github.com/twmb/franz-go/pkg/kfake", "github.com/pb33f/libopenapi-validator"}

// Go raises an application's modules to the versions in our go.mod, even those that the client does not import.
func TestModuleRequiresOnlyWhatProgramsNeed(t *testing.T) {
	run := func(args ...string) []byte {
		command := exec.Command("go", args...)
		command.Dir, command.Stderr = root, t.Output()
		out, err := command.Output()
		if err != nil {
			t.Fatalf("go %v: %v", args, err)
		}
		return out
	}

	var needed []string
	for _, system := range []string{"linux", "windows"} { // go.mod covers all systems
		t.Setenv("GOOS", system)
		list := []string{"list", "-e", "-deps", "-f", "{{with .Module}}{{.Path}}{{end}}", "./node", "./gateway", "./cli/tandem", "./bench"}
		needed = append(needed, strings.Fields(string(run(append(list, unitTestLibraries...)...)))...)
	}

	var module struct{ Require []struct{ Path string } }
	if err := json.Unmarshal(run("mod", "edit", "-json", "go.mod"), &module); err != nil || len(module.Require) == 0 {
		t.Fatalf("found no requirements in go.mod: %v", err)
	}
	for _, required := range module.Require {
		if !slices.Contains(needed, required.Path) {
			t.Errorf("no program needs %s; move what does to the module bench/tools", required.Path)
		}
	}
}
