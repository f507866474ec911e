package lint

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

var only = flag.String("lint.only", "",
	`report only findings that involve these comma-separated path prefixes; "node/." omits the subdirectories of node`)

// The tests that compile the whole project again can take minutes, so they run only if -run selects them, as
// "make lint" does.
func TestMain(m *testing.M) {
	flag.Parse()
	if flag.Lookup("test.run").Value.String() == "" && flag.Lookup("test.skip").Value.String() == "" {
		_ = flag.Set("test.skip", "^(TestHouseRules|TestProgramsKeepTheCodeRules)$")
	}
	m.Run()
}

// checkCode applies all rules except those on the layout of lines.
func checkCode(packages []sourcePackage, calls int) []finding {
	found := append(checkDepth(buildCallGraph(packages), calls), checkLocks(packages)...)
	for _, p := range packages {
		found = slices.Concat(found, checkImports(p), checkLibraryUse(p), checkGoroutines(p), checkExports(p), checkState(p),
			checkParallelAssignments(p), checkHeaders(p), checkNesting(p))
	}
	return sortFindings(found)
}

// sortFindings orders findings by position and removes duplicates.
func sortFindings(found []finding) []finding {
	slices.SortFunc(found, func(a, b finding) int {
		return cmp.Or(strings.Compare(a.pos.Filename, b.pos.Filename), cmp.Compare(a.pos.Line, b.pos.Line),
			strings.Compare(a.message, b.message))
	})
	return slices.CompactFunc(found, func(a, b finding) bool { return a.String() == b.String() })
}

func TestHouseRules(t *testing.T) {
	product, peers := loadModule(t, ".", "./..."), loadModule(t, peersModule, "./...")
	found := checkUnusedRows(slices.Concat(product, peers))

	for _, packages := range [][]sourcePackage{product, peers} {
		packages = slices.DeleteFunc(packages, isTestSupport)
		found = append(found, checkCode(packages, maxCalls)...)
		for _, p := range packages {
			found = slices.Concat(found, checkLineLength(p), checkStatementsPerLine(p))
		}
	}

	found = slices.DeleteFunc(sortFindings(found), func(f finding) bool { return !f.matches(*only) })
	for _, f := range found {
		fmt.Println(f) // not t.Error, which would prefix the finding's position with that of this line
	}
	if len(found) > 0 {
		t.Errorf("got %d findings, want none", len(found))
	}
}

// "make verify" runs this part of the house rules. It needs only the libraries that "make build" has compiled.
func TestProgramsKeepTheCodeRules(t *testing.T) {
	packages := loadModule(t, ".", "./node", "./gateway", "./cli/tandem", "./client", "./bench")

	stateful := checkLocks(packages)
	for _, p := range packages {
		stateful = slices.Concat(stateful, checkState(p), checkLibraryUse(p))
	}
	graph := buildCallGraph(packages)
	deep := slices.Concat(checkDepth(graph, maxCalls), checkDispatchers(graph), checkExemptions(packages),
		checkRequestPaths(graph, requestPaths))
	for _, p := range packages {
		deep = append(deep, checkNesting(p)...)
	}

	fmt.Printf("code rules: in %d Go packages, locks, mutable package variables and pointer receivers: %d; "+
		"places with more than %d nested calls: %d (counted per package: %s; a count restarts at %d dispatchers and "+
		"%d middleware calls; not checked: C and C++ in %d files)\n", len(packages), len(stateful), maxCalls, len(deep),
		strings.Join(exemptions(), ", "), len(dispatchers), len(middleware), len(nativeFiles(readTree(t, os.DirFS(root)))))
	for _, f := range sortFindings(slices.Concat(stateful, deep)) {
		t.Error(f)
	}
}
