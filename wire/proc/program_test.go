package proc

import (
	"os"
	"path/filepath"
	"testing"
)

// dirWithPrograms returns a new directory with some executable files.
func dirWithPrograms(t *testing.T, names ...string) string {
	dir := t.TempDir()
	for _, name := range names {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestBinary(t *testing.T) {
	for _, c := range []struct {
		files []string
		want  string
	}{
		{[]string{"node", "gateway", "bench", "tandem"}, "node"},
		{[]string{"node", "tandem-node"}, "tandem-node"},
		{[]string{"node", "tandem-bench"}, "tandem-node"},
	} {
		dir := dirWithPrograms(t, c.files...)
		if got := Binary(dir, "node"); got != filepath.Join(dir, c.want) {
			t.Errorf("among %q: found %s, want %s", c.files, got, c.want)
		}
	}
}

func TestTyped(t *testing.T) {
	installed := dirWithPrograms(t, "tandem")
	built := dirWithPrograms(t, "tandem")
	t.Setenv("PATH", installed)

	for _, c := range []struct{ here, dir, want string }{
		{built, installed, "tandem"},
		{installed, built, built + "/tandem"},
		{built, built, "./tandem"},
		{filepath.Dir(built), built, filepath.Base(built) + "/tandem"},
	} {
		t.Chdir(c.here)
		if got := Typed(c.dir + "/tandem"); got != c.want {
			t.Errorf("in %s: got %s, want %s", c.here, got, c.want)
		}
	}
}
