package e2e

import (
	"flag"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// Everything that a release offered must keep working. testdata/released has a list for each release, with one line for
// each feature that the release introduced. This build must offer every line that is not in withdrawn.txt.
// CONTRIBUTING.md ("Releases") explains how to record a list.

var recordRelease = flag.String("released.record", "",
	"the commit whose list of interfaces TestRecordRelease writes; make build-release must have built it")

const (
	releasedDir   = "../testdata/released"
	withdrawnList = "withdrawn.txt"
)

// offers is a set of lines, each of which names one thing that a build offers.
type offers map[string]bool

func (o offers) add(words ...string) {
	o[strings.Join(words, " ")] = true
}

// listedLines returns the lines of a list, without comments.
func listedLines(t *testing.T, path string) []string {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	return slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool {
		return line == "" || strings.HasPrefix(line, "#")
	})
}

// releasedLines returns the lines of all releases, each with the commit that offered it first.
func releasedLines(t *testing.T) map[string]string {
	paths, err := filepath.Glob(filepath.Join(releasedDir, "*.txt"))
	if err != nil {
		t.Fatal(err)
	}

	lines := map[string]string{}
	for _, path := range paths {
		if name := filepath.Base(path); name != withdrawnList {
			for _, line := range listedLines(t, path) {
				lines[line] = strings.TrimSuffix(name, ".txt")
			}
		}
	}

	return lines
}

func TestReleasedInterfacesAreKept(t *testing.T) {
	t.Parallel()
	if err := buildAll(); err != nil {
		t.Fatal(err)
	}

	missing := releasedLines(t)
	if len(missing) == 0 {
		t.Fatalf("%s has no lists", releasedDir)
	}
	for _, line := range listedLines(t, filepath.Join(releasedDir, withdrawnList)) {
		if missing[line] == "" {
			t.Errorf("%s lists a feature that no release offered: %s", withdrawnList, line)
		}
		delete(missing, line)
	}

	offered := surveySources(t, "../..")
	maps.Copy(offered, surveyCommands(t, "../..", binaries))
	isOffered := func(line, _ string) bool { return offered[line] || isHiddenFlag(binaries, line) }

	// Some fields and metrics appear only once the gateway has heard from every node.
	running := startSurveyed(t, binaries)
	for deadline := time.Now().Add(patience); len(missing) > 0 && time.Now().Before(deadline); {
		maps.Copy(offered, surveyCluster(t, running))
		maps.DeleteFunc(missing, isOffered)
		time.Sleep(100 * time.Millisecond)
	}

	for _, line := range slices.Sorted(maps.Keys(missing)) {
		t.Errorf("a feature offered since %s is missing: %s", missing[line], line)
	}
}

// TestRecordRelease writes the list of the release that -released.record names.
func TestRecordRelease(t *testing.T) {
	if *recordRelease == "" {
		t.Skip("run at a release, with -released.record")
	}

	source, err := filepath.Abs(filepath.Join("..", "..", "bin", "release-"+*recordRelease))
	if err != nil {
		t.Fatal(err)
	}
	bin := filepath.Join(source, "bin")

	// Record only what appears in every survey: a transient state, such as a node that is not ready, is not part of the
	// interface.
	preventFailover(t) // what a failover hides from one survey would be missing from the list
	running := startSurveyed(t, bin)
	time.Sleep(3 * time.Second)
	surveyCluster(t, running) // creates the indexes and the constraint that later surveys query
	time.Sleep(3 * time.Second)
	offered := surveyCluster(t, running)
	for range 3 {
		time.Sleep(2 * time.Second)
		again := surveyCluster(t, running)
		maps.DeleteFunc(offered, func(line string, _ bool) bool { return !again[line] })
	}
	if !offered["rest POST /api/user/ 201"] {
		t.Fatal("the release's cluster did not serve throughout; record it on an idle machine")
	}
	// Whether a feed's checkpoint has this field depends on timing. Its JSON tag is recorded anyway.
	maps.DeleteFunc(offered, func(line string, _ bool) bool { return strings.Contains(line, " field .current") })
	maps.Copy(offered, surveySources(t, source))
	maps.Copy(offered, surveyCommands(t, source, bin))

	for line, commit := range releasedLines(t) {
		if commit != *recordRelease {
			delete(offered, line)
		}
	}

	text := "# What " + *recordRelease + " offered and no earlier release did. Written by TestRecordRelease; do not edit.\n" +
		strings.Join(slices.Sorted(maps.Keys(offered)), "\n") + "\n"
	if err = os.WriteFile(filepath.Join(releasedDir, *recordRelease+".txt"), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}
