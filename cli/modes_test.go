package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestNewFilesAreClosedToOtherUsers(t *testing.T) {
	t.Parallel()
	r, path := newRig(t, ample, ample/2), filepath.Join(t.TempDir(), "users.ndjson")
	for _, command := range [][]string{{"export", path}, {"import", "-", "--rejected", path}} {
		_ = os.Remove(path)
		for _, want := range []os.FileMode{0o600, 0o640} { // the second run finds a file, and keeps its mode
			Run(append(command, "--gateway", r.URL), strings.NewReader(ada+"\n{\n"), io.Discard, io.Discard)
			if info, err := os.Stat(path); err != nil || info.Mode() != want {
				t.Fatalf("%s: got %v, %v; want mode %v", command[0], info, err, want)
			}
			_ = os.Chmod(path, 0o640)
		}
	}
}
