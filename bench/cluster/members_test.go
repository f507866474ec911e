package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tandem/cli/dev"
)

// A joined node can become the Raft leader, whose settings decide when the cluster heals.
func TestAJoiningNodeGetsTheFoundersSettings(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "node"), []byte("#!/bin/sh\n"), 0o755); err != nil {
		t.Fatal(err)
	}

	plan := dev.Plan{Dir: dir, Bin: dir, Flags: []string{"--heal-after", "5s"}, Env: []string{"TANDEM_ZONE=a"}}
	child, argv, err := launchJoining(plan, Step{Node: "db-3"})
	if err != nil {
		t.Fatal(err)
	}
	<-child.Gone

	if got := strings.Join(argv, " "); !strings.Contains(got, " --heal-after 5s") || !strings.Contains(got, " TANDEM_ZONE=a ") {
		t.Errorf("got the command %s", got)
	}
}
