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

// A program that follows the user docs of the last release keeps working. testdata/released has that release's list,
// with one line for each interface that those docs show. This build must offer every line that is not withdrawn.
// CONTRIBUTING.md ("Releases") explains how to record the list.

var recordRelease = flag.String("released.record", "",
	"the commit whose list of interfaces TestRecordRelease writes; make build-release must have built it")

const (
	releasedDir   = "../testdata/released/"
	withdrawnList = releasedDir + "withdrawn.txt"
)

// offers is a set of lines, each of which names one thing that a build offers.
type offers map[string]bool

func (o offers) add(words ...string) {
	o[strings.Join(words, " ")] = true
}

// listedLines returns the lines of a list, without comments.
func listedLines(t *testing.T, path string) []string {
	text, err := os.ReadFile(path)
	succeed(t, err)

	return slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool {
		return line == "" || strings.HasPrefix(line, "#")
	})
}

func TestReleasedInterfacesAreKept(t *testing.T) {
	t.Parallel()
	succeed(t, buildAll())

	lists, err := filepath.Glob(releasedDir + "[0-9a-f]*.txt")
	if err != nil || len(lists) != 1 {
		t.Fatalf("got the lists %v (error: %v), want only that of the last release", lists, err)
	}
	missing := listedLines(t, lists[0])
	for _, words := range listedLines(t, withdrawnList) {
		before := len(missing)
		missing = slices.DeleteFunc(missing, func(line string) bool { return strings.HasPrefix(line+" ", words+" ") })
		if len(missing) == before {
			t.Errorf("%s has a line that withdraws nothing: %s", withdrawnList, words)
		}
	}

	offered := surveySources(t, "../..")
	maps.Copy(offered, surveyCommands(t, binaries))
	isOffered := func(line string) bool { return offered[line] || isHiddenFlag(binaries, line) }

	// Some fields and metrics appear only once the gateway has heard from every node.
	running := startSurveyed(t, binaries)
	for deadline := time.Now().Add(patience); len(missing) > 0 && time.Now().Before(deadline); {
		maps.Copy(offered, surveyCluster(t, running))
		missing = slices.DeleteFunc(missing, isOffered)
		time.Sleep(100 * time.Millisecond)
	}

	for _, line := range missing {
		t.Errorf("the last release documented this, but it is missing: %s", line)
	}
}

// TestRecordRelease writes the list of the release that -released.record names. It cannot run in parallel, because it
// sets environment variables.
func TestRecordRelease(t *testing.T) {
	if *recordRelease == "" {
		t.Skip("run at a release, with -released.record")
	}

	source, err := filepath.Abs(filepath.Join("..", "..", "bin", "release-"+*recordRelease))
	succeed(t, err)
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
	maps.Copy(offered, surveyCommands(t, bin))

	pages := readUserDocs(t, source)
	maps.DeleteFunc(offered, func(line string, _ bool) bool { return !isDocumented(pages, line) })

	text := "# What the user docs of " + *recordRelease + " show. Written by TestRecordRelease; do not edit.\n" +
		strings.Join(slices.Sorted(maps.Keys(offered)), "\n") + "\n"
	succeed(t, os.WriteFile(releasedDir+*recordRelease+".txt", []byte(text), 0o644))
}
