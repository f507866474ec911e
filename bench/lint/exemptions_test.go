package lint

import (
	"go/token"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// subcommands are the tools that the main packages of the servers also offer.
var subcommands = []string{"gateway/command", "node/offline", "node/certtool"}

// requestPaths are the entry points that a request for users passes.
var requestPaths = []string{"gateway/front.serveClient", "gateway/rest.writeUser", "gateway/rest.writeBatch",
	"gateway/rest.getUser", "gateway/rest.getUsers", "gateway/rest.queryUsers", "node/server.serveFrames",
	"node/replicas.Run", "node/replicas.RunFetches", "node/disk.RunWAL"}

// isExempt reports whether all call chains that start in a package are counted per package.
func isExempt(name string) bool { return isTool(name) || allRows()[name].perPackage != "" }

// exemptions names the code whose depth is counted per package.
func exemptions() []string {
	names := map[string]bool{}
	for _, r := range allRows() {
		names[r.perPackage] = true
	}
	delete(names, "")
	return append([]string{"start-up", "dialling", "command-line tools"}, slices.Sorted(maps.Keys(names))...)
}

// checkExemptions reports exempt packages in the gateway or the node, other than their subcommands, and packages that
// are marked as tools although the aggregator or the client uses them.
func checkExemptions(packages []sourcePackage) (found []finding) {
	forbidden := map[string]func(string) bool{"gateway": isExempt, "node": isExempt, "gateway/aggregator": isTool,
		"client": isTool}
	for _, p := range packages {
		if forbidden[p.name] == nil {
			continue
		}

		used := map[string]bool{p.name: true}
		for _, imported := range p.types.Imports() {
			if !slices.Contains(subcommands, strings.TrimPrefix(imported.Path(), modulePath+"/")) {
				dependencies(imported, used)
			}
		}
		for name := range used {
			if forbidden[p.name](name) {
				found = append(found, p.finding(p.files[0].Package, "exemption", "%s serves requests with %s", p.name, name))
			}
		}
	}
	return found
}

// checkRequestPaths reports exempt functions, such as those that dial, at or below the named entry points.
func checkRequestPaths(g *callGraph, entries []string) (found []finding) {
	var chains [][]*function
	for _, name := range entries {
		if i := slices.IndexFunc(g.functions, func(f *function) bool { return f.name == name }); i >= 0 {
			chains = append(chains, g.functions[i:i+1])
		} else {
			found = append(found, finding{pos: token.Position{Filename: "bench/lint/exemptions_test.go", Line: 1},
				rule: "exemption", message: name + " does not exist; update requestPaths"})
		}
	}

	seen := map[*function]bool{}
	for ; len(chains) > 0; chains = chains[1:] {
		chain := chains[0]
		f := chain[len(chain)-1]
		if isDial(f) || len(chain) == 1 && isPerPackage(f) {
			found = append(found, g.chainFinding(f.pos, "exemption", chain))
		}
		for _, c := range f.calls {
			if !seen[c.callee] {
				seen[c.callee] = true
				chains = append(chains, append(slices.Clone(chain), c.callee))
			}
		}
	}
	return found
}

var (
	nativeExtension = regexp.MustCompile(`^\.(c|cc|cpp|cxx|h|hh|hpp|hxx|s|S)$`)
	cgoImport       = regexp.MustCompile(`(?m)^(import |\t)"C"$`)
)

// nativeFiles returns the files with C or C++, which no rule reads.
func nativeFiles(tree map[string]string) (names []string) {
	for name, text := range tree {
		if ext := path.Ext(name); nativeExtension.MatchString(ext) || ext == ".go" && cgoImport.MatchString(text) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func TestPagesNameTheExemptions(t *testing.T) {
	tree := readTree(t, os.DirFS(root))
	parts := exemptions()
	last := len(parts) - 1
	want := "restarts at each package boundary in " + strings.Join(parts[:last], ", ") + " and " + parts[last] + "."
	if !strings.Contains(strings.Join(strings.Fields(tree["ARCHITECTURE.md"]), " "), want) {
		t.Errorf("ARCHITECTURE.md does not say %q", want)
	}

	_, section, _ := strings.Cut(tree["ARCHITECTURE.md"], "### C and C++\n")
	listed := slices.Sorted(slices.Values(linksOf("ARCHITECTURE.md", section)))
	if want := nativeFiles(tree); !slices.Equal(listed, want) {
		t.Errorf("ARCHITECTURE.md lists C and C++ in %q, want %q", listed, want)
	}
}

func TestRequestPathsGetNoExemption(t *testing.T) {
	for _, c := range []struct {
		upper, lower string
		want         int
	}{
		{"gateway", "gateway/rest", 0},
		{"gateway", "gateway/command", 0},
		{"gateway", "cli", 1},
		{"gateway", "client/httpapi", 1},
		{"node", "node/migrate", 1},
		{"node", "wire/peer", 1},
		{"gateway/aggregator", "internal/kafka", 0},
		{"gateway/aggregator", "cli/progress", 1},
	} {
		l := newLoader(nil)
		packages := []sourcePackage{
			l.typeCheck(t, c.lower, l.parse(t, "a.go", "package lower; func Dial() {}")),
			l.typeCheck(t, c.upper, l.parse(t, "b.go",
				`package main; import "tandem/`+c.lower+`"; func serve() { a() }; func a() { lower.Dial() }`)),
		}
		got := append(checkExemptions(packages), checkRequestPaths(buildCallGraph(packages), []string{c.upper + ".serve"})...)
		if len(got) != c.want {
			t.Errorf("%s calls %s: got %v, want %d findings", c.upper, c.lower, got, c.want)
		}
	}
}
