package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
)

// TestPythonAccounts runs testdata/accounts_test.py on a cluster like that of "make run". The script kills a node.
func TestPythonAccounts(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip(err)
	}
	t.Parallel()
	plan := planTest(t, 3)
	plan.Indexes = "email"
	c := startPlan(t, plan)
	victim := c.processes[1]

	examples, err := filepath.Abs("../../examples/python")
	succeed(t, err)
	run := exec.CommandContext(t.Context(), "python3", "-B", "../testdata/accounts_test.py")
	run.Env = append(os.Environ(), "PYTHONPATH="+examples, "TANDEM_GATEWAY=http://"+c.plan.HTTP,
		"TEST_COMMAND="+filepath.Join(binaries, "tandem"), "TEST_VICTIM="+strconv.Itoa(victim.Cmd.Process.Pid))
	if out, err := run.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	<-victim.Gone
}
