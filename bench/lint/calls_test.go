package lint

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// This file builds the static call graph. It tracks a function value through variables, through arguments, and through
// slices that a loop runs in order. The value counts as called at each place that calls it synchronously. A function
// value that is looked up by key, stored in a struct, returned or registered with a library is a handler: it becomes a
// root of the graph.
//
// A function literal that is called synchronously adds no level of depth. The calls in its body count as calls by the
// function that runs it.

// asyncLibraries lists the library packages and functions that keep a function argument and call it later. All others
// are assumed to call it before they return.
var asyncLibraries = []string{"time.AfterFunc", "context.AfterFunc", "runtime.", "net/http.", "golang.org/x/sync/",
	"github.com/alecthomas/kong", "github.com/julienschmidt/httprouter", "github.com/prometheus/",
	"github.com/vbauerster/mpb", "go.opentelemetry.io/"}

// function is a node of the call graph: a declared function, a literal that is a root, the initializer of a package
// variable, or a go statement.
type function struct {
	name string // empty for a go statement, which adds no level
	pkg  string
	pos  token.Pos

	object  *types.Func // nil unless this is a declared function
	body    ast.Node    // nil once the body has been analyzed
	inlined bool
	root    bool
	startUp bool // this is the initializer of a package variable

	calls []call
	// callbacks has a key for each parameter of function type that this function calls. The value lists the functions
	// through which the parameter is passed on before it is called.
	callbacks map[*types.Var][]*function
}

// call is an edge of the call graph.
type call struct {
	pos    token.Pos
	via    []*function // if the callee was passed as an argument, the functions that passed it on until it was called
	callee *function
	inline bool // the compiler can inline this call: it is neither a goroutine nor a call through an interface
}

// site describes where a call happens.
type site struct {
	caller    *function
	via       []*function
	goroutine bool // the call is a go statement
	library   bool // a library makes the call
}

type callGraph struct {
	fset      *token.FileSet
	info      *types.Info
	functions []*function // in source order
	declared  map[*types.Func]*function

	assigned    map[*types.Var][]ast.Expr // everything assigned to each variable that can hold functions
	counters    map[*types.Var]bool       // loop counters
	called      map[ast.Node]bool         // the function names and literals whose call was found
	active      map[*ast.FuncLit]bool     // the literals being walked, to stop at recursive closures
	stageTables map[*ast.CompositeLit]bool
}

// buildCallGraph returns the call graph of packages that share one loader.
func buildCallGraph(packages []sourcePackage) *callGraph {
	g := &callGraph{
		fset:        packages[0].fset,
		info:        packages[0].info,
		declared:    map[*types.Func]*function{},
		assigned:    map[*types.Var][]ast.Expr{},
		counters:    map[*types.Var]bool{},
		called:      map[ast.Node]bool{},
		active:      map[*ast.FuncLit]bool{},
		stageTables: map[*ast.CompositeLit]bool{},
	}

	for _, p := range packages {
		g.declare(p)
		for n := range p.nodes() {
			g.recordAssignments(n)
		}
	}
	for _, f := range g.functions {
		g.analyze(f)
	}

	for _, p := range packages {
		g.addLiteralRoots(p)
	}
	for _, p := range packages {
		g.markHandlers(p)
	}
	return g
}

// declare adds a node for each function and variable declaration of a package.
func (g *callGraph) declare(p sourcePackage) {
	for _, file := range p.files {
		for _, decl := range file.Decls {
			f := &function{pkg: p.name, pos: decl.Pos(), body: decl, callbacks: map[*types.Var][]*function{}}
			g.functions = append(g.functions, f)

			d, ok := decl.(*ast.FuncDecl)
			if !ok {
				f.name = p.name + "'s initializer"
				f.root = true
				f.startUp = true
				continue
			}

			pos := g.fset.Position(d.Pos())
			f.name = p.name + "." + d.Name.Name
			f.object = g.info.Defs[d.Name].(*types.Func)
			f.inlined = p.inlined[fmt.Sprintf("%s:%d", pos.Filename, pos.Line)]
			g.declared[f.object] = f
		}
	}
}

// recordAssignments records the loop counters that a node declares and the values that it assigns to variables.
func (g *callGraph) recordAssignments(n ast.Node) {
	assign := func(target, value ast.Expr) {
		if v := g.variable(target); v != nil && holdsFunctions(v.Type()) {
			g.assigned[v] = append(g.assigned[v], value)
		}
	}

	switch x := n.(type) {
	case *ast.AssignStmt:
		if len(x.Lhs) == len(x.Rhs) {
			for i := range x.Lhs {
				assign(x.Lhs[i], x.Rhs[i])
			}
		}
	case *ast.ValueSpec:
		if len(x.Names) == len(x.Values) {
			for i := range x.Names {
				assign(x.Names[i], x.Values[i])
			}
		}
	case *ast.ForStmt:
		if post, ok := x.Post.(*ast.IncDecStmt); ok {
			g.counters[g.variable(post.X)] = true
		}
	case *ast.RangeStmt:
		switch g.info.TypeOf(x.X).Underlying().(type) {
		case *types.Slice, *types.Array, *types.Basic:
			g.counters[g.variable(x.Key)] = true
			assign(x.Value, x.X)
		}
	}
	delete(g.counters, nil)
}

// variable returns the variable that an expression names, or nil. Fields are not variables here.
func (g *callGraph) variable(e ast.Expr) *types.Var {
	if selector, ok := e.(*ast.SelectorExpr); ok {
		e = selector.Sel
	}
	if id, ok := e.(*ast.Ident); ok {
		if v, ok := g.info.ObjectOf(id).(*types.Var); ok && !v.IsField() {
			return v
		}
	}
	return nil
}

// holdsFunctions reports whether a type is a function, or a slice or array of functions.
func holdsFunctions(t types.Type) bool {
	switch x := t.Underlying().(type) {
	case *types.Slice:
		t = x.Elem()
	case *types.Array:
		t = x.Elem()
	}
	return isFunction(t)
}

func isFunction(t types.Type) bool {
	if t == nil {
		return false
	}
	_, ok := t.Underlying().(*types.Signature)
	return ok
}

// origins returns where the functions in an expression come from: identifiers of functions and variables, function
// literals, and the slice literals that list them.
func (g *callGraph) origins(e ast.Expr, seen map[*types.Var]bool) []ast.Expr {
	var found, sources []ast.Expr
	switch x := ast.Unparen(e).(type) {
	case *ast.FuncLit:
		found = append(found, x)
	case *ast.Ident:
		found = append(found, x)
		if v := g.variable(x); v != nil && !seen[v] {
			seen[v] = true
			sources = g.assigned[v]
		}
	case *ast.SelectorExpr:
		sources = append(sources, x.Sel)
	case *ast.SliceExpr:
		sources = append(sources, x.X)
	case *ast.IndexListExpr:
		sources = append(sources, x.X)
	case *ast.IndexExpr:
		// Follow an index expression if it instantiates a generic function, or indexes a table with a loop counter. Any
		// other index selects a handler, which is a root of its own.
		if isFunction(g.info.TypeOf(x.X)) || g.counters[g.variable(x.Index)] {
			sources = append(sources, x.X)
		}
	case *ast.CompositeLit:
		if len(x.Elts) > 0 && holdsFunctions(g.info.TypeOf(x)) && !isKeyed(x) {
			found = append(found, x)
			sources = x.Elts
		}
	case *ast.CallExpr:
		if fun := g.info.Types[x.Fun]; fun.IsType() || fun.IsBuiltin() { // a conversion or append
			sources = x.Args
		}
	}

	for _, source := range sources {
		found = append(found, g.origins(source, seen)...)
	}
	return found
}

func isKeyed(literal *ast.CompositeLit) bool {
	_, keyed := literal.Elts[0].(*ast.KeyValueExpr)
	return keyed
}

// analyze finds the calls that a function makes. It does nothing if the analysis of f has already begun.
func (g *callGraph) analyze(f *function) {
	if body := f.body; body != nil {
		f.body = nil
		g.walk(site{caller: f}, body)
	}
}

// walk records the calls that a piece of syntax makes.
func (g *callGraph) walk(at site, body ast.Node) {
	awaited := awaitedGoroutines(g.info, body)
	goroutines := map[*ast.CallExpr]site{}

	ast.Inspect(body, func(n ast.Node) bool {
		switch x := n.(type) {
		case *ast.FuncLit:
			return false // invoke walks a literal's body at the place that calls it
		case *ast.GoStmt:
			start := site{caller: at.caller, via: at.via, goroutine: true}
			if !awaited[x] {
				start = site{caller: g.addGoroutine(at.caller, x), goroutine: true}
			}
			goroutines[x.Call] = start
		case *ast.CallExpr:
			if start, ok := goroutines[x]; ok {
				g.recordCall(start, x)
			} else {
				g.recordCall(at, x)
			}
		}
		return true
	})
}

// addGoroutine adds the root for a go statement.
func (g *callGraph) addGoroutine(parent *function, s *ast.GoStmt) *function {
	f := &function{pkg: parent.pkg, pos: s.Pos(), root: true}
	if _, literal := s.Call.Fun.(*ast.FuncLit); literal {
		f.name = parent.name + "'s goroutine"
	}
	g.functions = append(g.functions, f)
	return f
}

// recordCall records a call, and the calls of those of its arguments that run before it returns.
func (g *callGraph) recordCall(at site, c *ast.CallExpr) {
	if fun := g.info.Types[c.Fun]; fun.IsType() || fun.IsBuiltin() {
		return
	}
	g.invoke(at, c.Fun, c.Pos())

	object := g.staticCallee(c.Fun)
	callee := g.declared[object]
	for i, arg := range c.Args {
		argType := g.info.TypeOf(arg)
		if argType == nil || !holdsFunctions(argType) {
			continue
		}

		_, literal := arg.(*ast.FuncLit)
		switch {
		case callee != nil:
			g.analyze(callee)
			params := object.Signature().Params()
			if between, ok := callee.callbacks[params.At(min(i, params.Len()-1))]; ok {
				g.invoke(site{caller: at.caller, via: slices.Concat(at.via, []*function{callee}, between)}, arg, arg.Pos())
			}
		case object != nil && !isOurs(object):
			if isFunction(argType) && !isAsync(object) {
				g.invoke(site{caller: at.caller, via: at.via, library: true}, arg, arg.Pos())
			}
		case literal: // the callee is unknown, so assume that it calls the literal
			g.invoke(site{caller: at.caller, via: at.via}, arg, arg.Pos())
		}
	}
}

// staticCallee returns the function that an expression names directly, or nil.
func (g *callGraph) staticCallee(e ast.Expr) *types.Func {
	switch x := ast.Unparen(e).(type) {
	case *ast.Ident:
		if f, ok := g.info.Uses[x].(*types.Func); ok {
			return f.Origin()
		}
	case *ast.SelectorExpr:
		return g.staticCallee(x.Sel)
	case *ast.IndexExpr:
		return g.staticCallee(x.X)
	case *ast.IndexListExpr:
		return g.staticCallee(x.X)
	}
	return nil
}

func isOurs(f *types.Func) bool {
	return f.Pkg() != nil && isUnder(f.Pkg().Path(), modulePath)
}

func isAsync(f *types.Func) bool {
	return f.Pkg() != nil && slices.ContainsFunc(asyncLibraries, func(prefix string) bool {
		return strings.HasPrefix(f.Pkg().Path()+"."+f.Name(), prefix)
	})
}

// invoke records a call of every function that an expression may evaluate to.
func (g *callGraph) invoke(at site, e ast.Expr, pos token.Pos) {
	for _, origin := range g.origins(e, map[*types.Var]bool{}) {
		g.called[origin] = true

		switch x := origin.(type) {
		case *ast.CompositeLit:
			if !at.library {
				g.stageTables[x] = true
			}
		case *ast.FuncLit:
			if !g.active[x] {
				g.active[x] = true
				g.walk(site{caller: at.caller, via: at.via}, x.Body)
				delete(g.active, x)
			}
		case *ast.Ident:
			if v := g.variable(x); v != nil {
				at.recordCallback(v)
			} else if f := g.staticCallee(x); f != nil && isOurs(f) {
				g.addEdges(at, f, pos)
			}
		}
	}
}

// recordCallback records that the calling function calls v, provided that v is one of its parameters.
func (at site) recordCallback(v *types.Var) {
	f := at.caller
	if f.object == nil || !slices.Contains(slices.Collect(f.object.Signature().Params().Variables()), v) {
		return
	}
	if known, ok := f.callbacks[v]; !ok || len(at.via) > len(known) {
		f.callbacks[v] = at.via
	}
}

// addEdges adds an edge to a function or, for a method of an interface, to each of its implementations.
func (g *callGraph) addEdges(at site, f *types.Func, pos token.Pos) {
	if callee := g.declared[f]; callee != nil {
		at.caller.calls = append(at.caller.calls, call{pos, at.via, callee, !at.goroutine})
		return
	}

	for _, callee := range g.functions {
		if callee.object != nil && implements(callee.object, f) {
			at.caller.calls = append(at.caller.calls, call{pos, at.via, callee, false})
		}
	}
}

// implements reports whether a call of the interface method abstract may run method.
func implements(method, abstract *types.Func) bool {
	receiver := method.Signature().Recv()
	if receiver == nil || abstract.Signature().Recv() == nil || method.Name() != abstract.Name() {
		return false
	}

	iface, ok := abstract.Signature().Recv().Type().Underlying().(*types.Interface)
	return ok && (method.Signature().RecvTypeParams().Len() > 0 || types.Implements(receiver.Type(), iface))
}

// addLiteralRoots makes a root of each function literal for which no call was found.
func (g *callGraph) addLiteralRoots(p sourcePackage) {
	owner := p.name
	for n := range p.nodes() {
		switch x := n.(type) {
		case *ast.File:
			owner = p.name
		case *ast.FuncDecl:
			owner = p.name + "." + x.Name.Name
		case *ast.FuncLit:
			if !g.called[x] {
				f := &function{name: owner + "'s literal", pkg: p.name, pos: x.Pos(), body: x.Body, root: true}
				g.functions = append(g.functions, f)
				g.analyze(f)
			}
		}
	}
}

// markHandlers makes a root of each function that is used as a value, if no call of that value was found.
func (g *callGraph) markHandlers(p sourcePackage) {
	for n := range p.nodes() {
		if id, ok := n.(*ast.Ident); ok && !g.called[id] {
			if f := g.declared[g.staticCallee(id)]; f != nil {
				f.root = true
			}
		}
	}
}
