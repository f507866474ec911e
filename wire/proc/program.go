package proc

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// installedPrefix starts the file names of the node, gateway and bench binaries once they are installed. Binaries built
// in a checkout have no prefix.
const installedPrefix = "tandem-"

// Program returns the name by which this program was invoked.
func Program() string { return filepath.Base(os.Args[0]) }

// OwnDir returns the directory of this program's binary, after following symbolic links.
func OwnDir() (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("finding the directory of this program: %w", err)
	}

	return filepath.Dir(self), nil
}

// Binary returns the path in dir of program, which is "node", "gateway" or "bench". If dir has any of the three with
// installedPrefix, the result has the prefix too, so that an unrelated program such as /usr/bin/node is never chosen.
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
// path. The path is made relative if the binary is below the working directory.
func Typed(binary string) string {
	name := filepath.Base(binary)
	found, _ := exec.LookPath(name) // errors are ignored here and below, because SameFile is then false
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
