package lint

import (
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// maxCalls is how many nested calls of our functions an entry point may have below it. A leaf that the compiler inlines
// adds no stack frame and is not counted.
const maxCalls = 3

// kongMethods are the methods that kong calls on a command or its flags.
var kongMethods = []string{"Run", "Validate", "BeforeReset", "BeforeResolve", "BeforeApply", "AfterApply", "AfterRun"}

// isPerPackage reports whether the call chains from a root of the call graph are counted within each package. All other
// roots are goroutines, handlers and Step functions, whose chains are serving code.
func isPerPackage(f *function) bool {
	if f.startUp || isExempt(f.pkg) || isDial(f) {
		return true
	}
	if f.object == nil || (f.object.Pkg().Name() != "main" && f.pkg != "internal/proc") { // proc has the hooks for settings
		return false
	}

	signature := f.object.Signature()
	if signature.Recv() != nil {
		return slices.Contains(kongMethods, f.object.Name())
	}
	takesArguments := signature.Params().Len() > 0 && signature.Params().At(0).Type().String() == "[]string"
	return f.object.Name() == "main" || takesArguments
}

// isStep reports whether a function is the entry point of a state machine. The count of call depth always restarts at
// such a function.
func isStep(f *function) bool {
	return f.object != nil && f.object.Name() == "Step" && allRows()[f.pkg].pure
}

// isDial reports whether a function sets up a connection to a node. The depth count restarts there. Links and
// administrative requests wait for that, but no request for users does.
func isDial(f *function) bool {
	return f.object != nil && f.pkg == "wire/peer" && slices.Contains([]string{"Dial", "Reach"}, f.object.Name())
}

// isExportedMethod reports whether a library may call a function through an interface.
func isExportedMethod(f *function) bool {
	return f.object != nil && f.object.Exported() && f.object.Signature().Recv() != nil
}

// counts reports whether a call adds to the depth of its caller's chain.
func (c call) counts() bool {
	leaf := len(c.callee.calls) == 0 && len(c.callee.callbacks) == 0 && !c.callee.dispatches
	return !(c.kind == direct && c.callee.inlined && leaf) && !isStep(c.callee) && !isDial(c.callee)
}

// extend returns a copy of a call chain with more functions appended. With perPackage, a call into another package
// starts a new chain.
func (s *depthSearch) extend(chain []*function, perPackage bool, more ...*function) []*function {
	chain = slices.Clone(chain)
	for _, f := range more {
		if perPackage && len(chain) > 0 && len(chain) <= s.calls+1 && chain[len(chain)-1].pkg != f.pkg {
			chain = nil
		}
		chain = append(chain, f)
	}
	return chain
}

// depthSearch is the state of the search for call chains that are too deep. It visits a call once for each
// combination of depth and starting package, so that a long chain from one package does not hide a shorter violation
// from another.
type depthSearch struct {
	calls    int // how many nested calls a chain may have
	graph    *callGraph
	visited  map[visit]bool
	reported map[visit]bool
	found    []finding
}

type visit struct {
	pos            token.Pos
	caller, callee *function
	origin         string // the package in which the chain starts
	depth          int
	perPackage     bool
}

// follow reports the calls at which the chains through a call become too deep. The chain so far ends with its
// callee.
func (s *depthSearch) follow(last call, chain []*function, perPackage bool) {
	f := last.callee
	key := visit{pos: last.pos, callee: f, depth: len(chain), perPackage: perPackage}
	if len(chain) > 0 {
		key.origin = chain[0].pkg
	}
	if s.visited[key] {
		return
	}
	s.visited[key] = true

	for _, c := range f.calls {
		if !c.counts() || slices.Contains(chain, c.callee) { // recursion is reported separately
			continue
		}

		next := s.extend(chain, perPackage, slices.Concat(c.via, []*function{c.callee})...)
		if !s.graph.mayFollow(last, c) || !s.graph.inOneProgram(next) {
			continue
		}
		if len(next) <= s.calls+1 {
			s.follow(c, next, perPackage)
			continue
		}

		if edge := (visit{pos: last.pos, caller: f, callee: c.callee, origin: next[0].pkg}); !s.reported[edge] {
			s.reported[edge] = true
			s.found = append(s.found, s.graph.chainFinding(c.pos, "depth", longestChain(next, perPackage)))
		}
	}
}

// longestChain extends a chain as far as possible, so that a finding shows how many levels must be removed.
func longestChain(chain []*function, perPackage bool) []*function {
	last := chain[len(chain)-1]
	longest := chain
	seen := map[*function]bool{}
	for _, c := range last.calls {
		if !c.counts() || seen[c.callee] || slices.Contains(chain, c.callee) || perPackage && c.callee.pkg != last.pkg {
			continue
		}
		seen[c.callee] = true

		if next := longestChain(slices.Concat(chain, c.via, []*function{c.callee}), perPackage); len(next) > len(longest) {
			longest = next
		}
	}
	return longest
}

func (g *callGraph) chainFinding(pos token.Pos, rule string, chain []*function) finding {
	var names, files []string
	for _, f := range chain {
		names = append(names, f.name)
		files = append(files, g.fset.Position(f.pos).Filename)
	}
	return finding{g.fset.Position(pos), rule, strings.Join(names, " → "), files}
}

// findRecursion reports the cycles that can be reached from the last function of a path.
func (g *callGraph) findRecursion(path []*function, done map[*function]bool) []finding {
	f := path[len(path)-1]
	if done[f] {
		return nil
	}
	done[f] = true

	var found []finding
	for _, c := range f.calls {
		if c.kind == throughLibrary { // a wrapper, such as a net.Conn around another, seems to contain itself
			continue
		}

		next := append(slices.Clone(path), c.callee)
		if i := slices.Index(path, c.callee); i >= 0 {
			found = append(found, g.chainFinding(c.pos, "recursion", next[i:]))
		} else {
			found = append(found, g.findRecursion(next, done)...)
		}
	}
	return found
}

// checkDepth reports call chains that are too deep, calls that cannot be resolved, recursion, and stage tables. Serving
// code is counted across packages; the exemptions are counted within each package.
func checkDepth(g *callGraph, calls int) []finding {
	hasCaller := map[*function]bool{}
	for _, f := range g.functions {
		for _, c := range f.calls {
			hasCaller[c.callee] = hasCaller[c.callee] || c.kind == direct || !isExportedMethod(c.callee)
		}
	}

	search := &depthSearch{calls: calls, graph: g, visited: map[visit]bool{}, reported: map[visit]bool{}}
	for _, f := range g.functions {
		if f.name == "" {
			search.follow(call{callee: f}, nil, isPerPackage(f))
		} else if f.root || !hasCaller[f] || isStep(f) || isDial(f) {
			search.follow(call{callee: f}, []*function{f}, isPerPackage(f))
		}
	}
	found := search.found

	done := map[*function]bool{}
	for _, f := range g.functions {
		found = append(found, g.findRecursion([]*function{f}, done)...)
	}

	for e := range g.unresolved {
		found = append(found, finding{pos: g.fset.Position(e.Pos()), rule: "unresolved call",
			message: "cannot tell which function " + types.ExprString(e) + " is"})
	}
	for table := range g.stageTables {
		found = append(found, finding{pos: g.fset.Position(table.Pos()), rule: "stage table",
			message: "these functions only run in order; call them directly"})
	}
	return found
}
