package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tandem/bench/cluster"
)

// Whatever the cluster's size, every mix of versions has a kill, nothing but an upgrade or a
// rollback changes a binary, and everything is upgraded in the end.
func TestUpgradePlanKillsInEveryMixedState(t *testing.T) {
	for _, size := range []int{3, 4, 9} {
		nodes := cluster.NodeNames(size)
		runs := map[string]string{gatewayName: "old"}
		for _, node := range nodes {
			runs[node] = "old"
		}

		killed := map[string]bool{} // by state
		wiped := map[string]bool{}  // by version
		for _, step := range planUpgrade(upgradeRounds(nodes, true), "old", "new", 1, 0) {
			kind := strings.TrimSuffix(step.Kind, " "+gatewayName)
			if changes := step.Bin != runs[step.Node]; changes != (kind == trialUpgrade || kind == trialRollback) {
				t.Errorf("%d nodes: %s of %s starts the %s binary after the %s one", size, kind, step.Node, step.Bin, runs[step.Node])
			}

			runs[step.Node] = step.Bin
			state := fmt.Sprint(runs)
			killed[state] = killed[state] || kind == trialKill
			if kind == trialWipe {
				wiped[step.Bin] = runs[nodes[0]] != runs[nodes[size-1]]
			}
		}

		for state, was := range killed {
			if !was {
				t.Errorf("%d nodes: no kill in the state %s", size, state)
			}
		}
		if !maps.Equal(wiped, map[string]bool{"old": true, "new": true}) {
			t.Errorf("%d nodes: rebuilt across versions: %v", size, wiped)
		}
		if state := fmt.Sprint(runs); strings.Contains(state, "old") {
			t.Errorf("%d nodes: the upgrade ends with %s", size, state)
		}
	}
}

// standIns returns a directory with a node and a gateway that are the same shell script.
func standIns(t *testing.T, script string) string {
	dir := t.TempDir()
	for _, name := range []string{"node", "gateway"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}

	return dir
}

func TestUpgradeFailsIfTheNewBinaryRejectsTheData(t *testing.T) {
	t.Parallel()
	broken := standIns(t, `[ "$1" = --version ] || { echo unknown data format; exit 1; }`)
	out := t.TempDir()

	code, text := runBench(t, "upgrade", "--from", binaries, "--bin", broken, "--out", out, "--records", "50",
		"--rate", "50", "--settle", "3s", "--quiet")
	if code != exitWrong || !strings.Contains(text, "unknown data format") {
		t.Errorf("code %d: %s", code, text)
	}
	if left := cluster.Running(filepath.Join(out, "cluster")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

func TestUpgradeFromTheFirstReleaseNamesTheMigration(t *testing.T) {
	t.Parallel()
	first := standIns(t, `echo "error: unknown flag $1" >&2; exit 80`)

	code, text := runBench(t, "upgrade", "--from", first, "--out", t.TempDir())
	if code != exitUsage || !strings.Contains(text, "node migrate") {
		t.Errorf("code %d: %s", code, text)
	}
}
