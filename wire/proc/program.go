package proc

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// installedPrefix starts the names of the installed node, gateway and bench. In a checkout they have no prefix.
const installedPrefix = "tandem-"

// Program returns the name by which this program was invoked.
func Program() string { return filepath.Base(os.Args[0]) }

// OwnDir returns the directory of this program's binary, after following symbolic links.
func OwnDir() (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("find the directory of this program: %w", err)
	}

	return filepath.Dir(self), nil
}

// Binary returns the path that node, gateway or bench has in a directory. If any of them is installed there, plain
// names are not considered: /usr/bin/node is somebody else's program.
func Binary(dir, program string) string {
	isInstalled := func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, installedPrefix+name))
		return err == nil
	}
	if slices.ContainsFunc([]string{"node", "gateway", "bench"}, isInstalled) {
		return filepath.Join(dir, installedPrefix+program)
	}

	return filepath.Join(dir, program)
}

// Typed returns what a user types to run the binary at an absolute path: its name if PATH leads to it, or else its
// path, which is relative if it lies below the working directory.
func Typed(binary string) string {
	name := filepath.Base(binary)
	found, _ := exec.LookPath(name) // if this or a Stat fails, SameFile is false
	inPath, _ := os.Stat(found)
	wanted, _ := os.Stat(binary)
	if os.SameFile(inPath, wanted) {
		return name
	}

	here, err := os.Getwd()
	below, isBelow := strings.CutPrefix(binary, here+"/")
	switch {
	case err != nil || !isBelow:
		return binary
	case below == name:
		return "./" + name
	}

	return below
}
