package proc

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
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

// One goroutine may restart a node while another hands its shards over after SIGTERM.
func TestRestartDoesNotLoseAStopSignal(t *testing.T) {
	const stage = "PROC_TEST_STAGE"
	switch os.Getenv(stage) {
	case "first":
		t.Setenv(stage, "restarted")
		output := Start("test")
		stops := Stops(output)
		_ = syscall.Kill(os.Getpid(), syscall.SIGTERM) // a process may always signal itself
		<-stops
		t.Fatal(StartAnew(output))
	case "restarted":
		t.Fatal("the process has restarted after SIGTERM")
	}

	t.Setenv(stage, "first")
	out, err := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "stopped") {
		t.Errorf("got error %v, want a clean stop:\n%s", err, out)
	}
}
