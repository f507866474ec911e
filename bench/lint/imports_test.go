package lint

import (
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// row describes one package: its kind and what it may import.
type row struct {
	pure bool // no clock, I/O, randomness, goroutines or atomics

	// Either exempts the package from counting depth across packages; see checkExemptions.
	tool       bool   // only command-line tools and tests use it; always true under bench/
	perPackage string // ARCHITECTURE.md's name for other such code

	imports   []string // permitted packages of this module; "wire/..." means wire and everything below it
	libraries []string // permitted entries of restrictedLibraries
	banned    []string // further libraries that it must not import
}

const (
	rocksDB = "github.com/linxGnu/grocksdb"
	raft    = "go.etcd.io/raft"

	capabilities = "internal/capability" // a table of constants, which every package may import
)

var (
	// layers ranks the top-level directories. No row can permit an import against this order.
	layers = map[string]int{"internal": 1, "shard": 2, "wire": 3, "node": 4, "router": 4, "client": 5, "gateway": 6,
		"cli": 7, "bench": 8}

	// restrictedLibraries are banned from every package whose row does not permit them.
	restrictedLibraries = []string{rocksDB, raft}

	// impureLibraries are banned from pure packages.
	impureLibraries = []string{"net", "os", "math/rand", "sync", "context", "golang.org/x/sync"}

	// pureTime is what pure packages may use of the package time: durations, but no clock.
	pureTime = []string{"Duration", "Nanosecond", "Microsecond", "Millisecond", "Second", "Minute", "Hour"}

	// permittedSync lists, by package, what may be used of sync and sync/atomic. The rest guards shared mutable state.
	// checkLocks rejects the use of these atomics as locks.
	permittedSync = map[string][]string{"sync": {"WaitGroup", "OnceFunc"}, "sync/atomic": {"Bool", "Int64", "Pointer"}}
)

// with returns a list of imports extended by some more.
func with(common []string, more ...string) []string {
	return slices.Concat(common, more)
}

// allRows returns the rows of all packages by name.
func allRows() map[string]row {
	all := map[string]row{}
	for _, rows := range []map[string]row{sharedRows, gatewayRows, cliRows, nodeRows, benchRows} {
		maps.Copy(all, rows)
	}
	return all
}

// isTool reports whether all code in a package is part of a command-line tool.
func isTool(name string) bool {
	return isUnder(name, "bench") || allRows()[name].tool
}

// isUnder reports whether path is parent or lies below it.
func isUnder(path, parent string) bool {
	return path == parent || strings.HasPrefix(path, parent+"/")
}

// pointsDown reports whether an imported package is in its importer's top-level directory, or in one of a lower layer.
func pointsDown(importer, imported string) bool {
	upper, _, _ := strings.Cut(importer, "/")
	lower, _, _ := strings.Cut(imported, "/")

	return layers[lower] > 0 && (upper == lower || layers[lower] < layers[upper])
}

// permits reports whether the row's package may import a path.
func (r row) permits(path string) bool {
	if name, ours := strings.CutPrefix(path, modulePath+"/"); ours {
		return name == capabilities || slices.ContainsFunc(r.imports, func(pattern string) bool {
			parent, isTree := strings.CutSuffix(pattern, "/...")
			return name == pattern || isTree && isUnder(name, parent)
		})
	}

	covers := func(library string) bool { return isUnder(path, library) }
	switch {
	case slices.ContainsFunc(r.banned, covers):
		return false
	case slices.ContainsFunc(restrictedLibraries, covers):
		return slices.ContainsFunc(r.libraries, covers)
	}
	return !r.pure || !slices.ContainsFunc(impureLibraries, covers)
}

// checkImports reports a package without a row, and every import that its row or its layer does not permit.
func checkImports(p sourcePackage) []finding {
	r, ok := allRows()[p.name]
	if !ok {
		return []finding{p.finding(p.files[0].Package, "import", "%s has no row in bench/lint/imports_*_test.go", p.name)}
	}

	var found []finding
	for _, file := range p.files {
		for _, spec := range file.Imports {
			path, _ := strconv.Unquote(spec.Path.Value) // the parser has validated it
			name, ours := strings.CutPrefix(path, modulePath+"/")
			if !r.permits(path) || ours && !pointsDown(p.name, name) {
				found = append(found, p.finding(spec.Pos(), "import", "%s must not import %s", p.name, path))
			}
		}
	}
	return found
}

// checkUnusedRows reports rows whose package does not exist.
func checkUnusedRows(packages []sourcePackage) []finding {
	rows := allRows()
	for _, p := range packages {
		delete(rows, p.name)
	}

	var found []finding
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		pos := token.Position{Filename: "bench/lint/imports_test.go", Line: 1}
		found = append(found, finding{pos: pos, rule: "import", message: name + " has a row but does not exist"})
	}
	return found
}

func TestDirectoriesImportOnlyLowerLayers(t *testing.T) {
	for _, c := range []struct {
		importer, imported string
		want               bool
	}{
		{"wire/api", "shard", true},
		{"node/store", "node/wal", true},
		{"bench", "cli/dev", true},
		{"shard/sim", "wire", false},
		{"internal/proc", "shard", false},
		{"node", "router", false},
		{"router", "node/wal", false},
		{"gateway/command", "cli/progress", false},
		{"bench", "unlisted", false},
		{"unlisted", "shard", false},
	} {
		if got := pointsDown(c.importer, c.imported); got != c.want {
			t.Errorf("%s may import %s: got %v, want %v", c.importer, c.imported, got, c.want)
		}
	}
}

// checkLibraryUse reports every use of sync and sync/atomic that permittedSync does not list, and in a pure package
// every use of time that pureTime does not list.
func checkLibraryUse(p sourcePackage) []finding {
	isPure := allRows()[p.name].pure

	var found []finding
	for n := range p.nodes() {
		id, ok := n.(*ast.Ident)
		if !ok {
			continue
		}

		o := p.info.Uses[id]
		if o == nil || !isPackageLevel(o) {
			continue
		}
		if permitted, ok := permittedSync[o.Pkg().Path()]; ok && !slices.Contains(permitted, o.Name()) {
			found = append(found, p.finding(id.Pos(), "sync", "%s.%s is not allowed", o.Pkg().Name(), o.Name()))
		}
		if isPure && o.Pkg().Path() == "time" && !slices.Contains(pureTime, o.Name()) {
			found = append(found, p.finding(id.Pos(), "clock", "%s is pure and must not use time.%s", p.name, o.Name()))
		}
	}
	return found
}

func isPackageLevel(o types.Object) bool {
	return o.Pkg() != nil && o.Parent() == o.Pkg().Scope()
}
