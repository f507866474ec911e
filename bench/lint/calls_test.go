package lint

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// This file builds the call graph. A function value counts as called wherever it may be called, however it got there
// (flow_test.go). A callback counts only in the chain of the caller that passed it.
//
// A function literal is part of the function that contains it, and adds no level of depth, if that function calls it or
// passes it as a callback. A literal that is stored or returned is a function like any other.
//
// A function that is stored, returned or registered with a library is also a root of the graph.

// asyncLibraries lists the library packages and functions that keep a function argument and call it later. All others
// are assumed to call it before they return.
var asyncLibraries = []string{"time.AfterFunc", "context.AfterFunc", "runtime.", "net/http.", "golang.org/x/sync/",
	"github.com/alecthomas/kong", "github.com/julienschmidt/httprouter", "github.com/prometheus/",
	"github.com/vbauerster/mpb", "github.com/rs/cors", "go.opentelemetry.io/"}

// function is a node of the call graph: a declared function, a stored literal, the initializer of a package
// variable, a go statement, or the choice of a handler.
type function struct {
	name string // empty for a go statement and the choice of a handler, which add no level
	pkg  string
	pos  token.Pos

	object     *types.Func // nil unless this is a declared function
	params     []*types.Var
	body       ast.Node // nil once the body has been analyzed
	inlined    bool
	root       bool
	goroutine  bool
	dispatches bool // it calls a handler, so it is no leaf
	startUp    bool // this is the initializer of a package variable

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
	kind   callKind

	args []operand // nil if they are unknown
	// If the caller calls a method of its parameter, receiver is that parameter. The call then happens only in chains
	// that pass a value with the callee as its method.
	receiver *types.Var
	method   *types.Func
}

type callKind int

const (
	direct         callKind = iota // the only kind that the compiler can inline
	indirect                       // through a function value, one of our interfaces or a go statement
	throughLibrary                 // through a library's interface, such as net.Conn
)

// site describes where a call happens.
type site struct {
	caller    *function
	via       []*function
	goroutine bool // the call is a go statement
	args      []operand
}

type callGraph struct {
	*flow
	fset      *token.FileSet
	functions []*function
	nodes     map[value]*function    // of declared functions and stored literals
	owners    map[ast.Node]*function // the declaration that contains each literal and call

	programs []map[string]bool // for each package, the packages that are linked with it

	aliases       map[*types.Var][]ast.Expr // everything assigned to each variable that can hold functions
	untracked     map[*types.Var]bool       // the variables that also get values in other ways
	loopVariables map[*types.Var]bool       // counters, and the elements of slices
	called        map[ast.Node]bool         // the function names and literals that are called without being stored
	active        map[*ast.FuncLit]bool     // the literals being walked, to stop at recursive closures

	stageTables map[*ast.CompositeLit]bool
	unresolved  map[ast.Expr]bool
	dispatched  []string // the entries of dispatchers and middleware that were used
}

// buildCallGraph returns the call graph of packages that share one loader.
func buildCallGraph(packages []sourcePackage) *callGraph {
	g := &callGraph{
		fset:          packages[0].fset,
		flow:          traceValues(packages),
		nodes:         map[value]*function{},
		owners:        map[ast.Node]*function{},
		aliases:       map[*types.Var][]ast.Expr{},
		untracked:     map[*types.Var]bool{},
		loopVariables: map[*types.Var]bool{},
		unresolved:    map[ast.Expr]bool{},
		called:        map[ast.Node]bool{},
		active:        map[*ast.FuncLit]bool{},
		stageTables:   map[*ast.CompositeLit]bool{},
	}

	for _, p := range packages {
		g.declare(p)
		g.programs = append(g.programs, dependencies(p.types, map[string]bool{}))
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

// dependencies adds a package of ours to a set, with all that it imports directly or indirectly.
func dependencies(p *types.Package, set map[string]bool) map[string]bool {
	if name, ours := strings.CutPrefix(p.Path(), modulePath+"/"); ours && !set[name] {
		set[name] = true
		for _, imported := range p.Imports() {
			dependencies(imported, set)
		}
	}
	return set
}

// inOneProgram reports whether some program contains all functions of a chain. A shared package gets different function
// values in each program.
func (g *callGraph) inOneProgram(chain []*function) bool {
	return slices.ContainsFunc(g.programs, func(linked map[string]bool) bool {
		return !slices.ContainsFunc(chain, func(f *function) bool { return !linked[f.pkg] })
	})
}

// declare adds a node for each function and variable declaration of a package.
func (g *callGraph) declare(p sourcePackage) {
	for _, file := range p.files {
		for _, decl := range file.Decls {
			f := &function{pkg: p.name, pos: decl.Pos(), body: decl, callbacks: map[*types.Var][]*function{}}
			g.functions = append(g.functions, f)
			for n := range ast.Preorder(decl) {
				switch n.(type) {
				case *ast.FuncLit, *ast.CallExpr:
					g.owners[n] = f
				}
			}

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
			f.params = slices.Collect(f.object.Signature().Params().Variables())
			g.nodes[f.object] = f
		}
	}
}

// node returns the analyzed node of a function or stored literal, or nil for any other value.
func (g *callGraph) node(v value) *function {
	if literal, ok := v.(*ast.FuncLit); ok && g.nodes[v] == nil {
		owner := g.owners[literal]
		g.nodes[v] = &function{name: strings.TrimSuffix(owner.name, "'s initializer") + "'s literal", pkg: owner.pkg,
			pos: literal.Pos(), body: literal.Body, root: true, callbacks: map[*types.Var][]*function{},
			params: slices.Collect(g.signature(v).Params().Variables())}
		g.functions = append(g.functions, g.nodes[v])
	}

	f := g.nodes[v]
	if f != nil {
		g.analyze(f)
	}
	return f
}

// recordAssignments records the loop variables that a node declares and the functions that it assigns to variables.
func (g *callGraph) recordAssignments(n ast.Node) {
	assign := func(target ast.Expr, i, targets int, values []ast.Expr) {
		v := g.variable(target)
		if v == nil || !canHold(v.Type()) || len(values) == 0 {
			return
		}
		if len(values) == targets {
			g.aliases[v] = append(g.aliases[v], values[i])
		} else {
			g.untracked[v] = true
		}
	}

	switch x := n.(type) {
	case *ast.AssignStmt:
		for i, target := range x.Lhs {
			assign(target, i, len(x.Lhs), x.Rhs)
		}
	case *ast.ValueSpec:
		for i, name := range x.Names {
			assign(name, i, len(x.Names), x.Values)
		}
	case *ast.UnaryExpr: // its address is taken
		g.untracked[g.variable(x.X)] = true
	case *ast.CaseClause:
		if v, ok := g.info.Implicits[x].(*types.Var); ok {
			g.untracked[v] = true
		}
	case *ast.ForStmt:
		if post, ok := x.Post.(*ast.IncDecStmt); ok {
			g.loopVariables[g.variable(post.X)] = true
		}
	case *ast.RangeStmt:
		g.untracked[g.variable(x.Key)] = true
		g.untracked[g.variable(x.Value)] = true
		switch g.info.TypeOf(x.X).Underlying().(type) {
		case *types.Slice, *types.Array, *types.Basic:
			g.loopVariables[g.variable(x.Key)] = true
			g.loopVariables[g.variable(x.Value)] = isFunction(g.info.TypeOf(x.Value))
		}
	}
	delete(g.loopVariables, nil)
}

// variable returns the variable that an identifier names, or nil.
func (g *callGraph) variable(e ast.Expr) *types.Var {
	id, _ := ast.Unparen(e).(*ast.Ident)
	v, _ := g.info.ObjectOf(id).(*types.Var)
	return v
}

// origins follows an expression back through conversions and local variables, to the expressions that supply its value.
func (g *callGraph) origins(at site, e ast.Expr, seen map[*types.Var]bool) (found []ast.Expr) {
	e = ast.Unparen(e)
	if c, ok := e.(*ast.CallExpr); ok && g.info.Types[c.Fun].IsType() {
		return g.origins(at, c.Args[0], seen)
	}

	v := g.variable(e)
	switch {
	case v == nil || g.untracked[v]:
		return []ast.Expr{e}
	case seen[v]:
		return nil
	case slices.Contains(at.caller.params, v):
		found = append(found, e)
	case v.Kind() != types.LocalVar:
		return []ast.Expr{e}
	}

	seen[v] = true
	for _, source := range g.aliases[v] {
		found = append(found, g.origins(at, source, seen)...)
	}
	return found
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
		case *ast.RangeStmt:
			if isFunction(g.info.TypeOf(x.X)) {
				g.recordIteration(at, x)
			}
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
	f := &function{pkg: parent.pkg, pos: s.Pos(), root: true, goroutine: true}
	if _, literal := s.Call.Fun.(*ast.FuncLit); literal {
		f.name = parent.name + "'s goroutine"
	}
	g.functions = append(g.functions, f)
	return f
}

// recordIteration records the call of a loop's iterator. The loop's body belongs to the function that contains it.
func (g *callGraph) recordIteration(at site, loop *ast.RangeStmt) {
	if len(g.callees(loop.X)) == 0 {
		g.unresolved[loop.X] = true
	}
	g.invoke(at, loop.X, loop.Pos())
}

// recordCall records a call, and the calls of those of its arguments that run before it returns.
func (g *callGraph) recordCall(at site, c *ast.CallExpr) {
	if fun := g.info.Types[c.Fun]; fun.IsType() || fun.IsBuiltin() || !isFunction(fun.Type) { // C has no types here
		return
	}

	static := g.staticCallee(c.Fun)
	if len(g.callees(c.Fun)) == 0 || isReflectiveCall(static) {
		g.unresolved[c.Fun] = true
	}
	g.recordStageTables(c.Fun)

	entry := g.owners[c].name + ": " + types.ExprString(c.Fun)
	if g.nodes[static] == nil && (slices.Contains(dispatchers, entry) || slices.Contains(middleware, entry)) {
		g.dispatched = append(g.dispatched, entry)
		at.caller.dispatches = true
		at = site{caller: &function{pkg: at.caller.pkg, pos: c.Pos(), root: true}}
		g.functions = append(g.functions, at.caller)
	}

	at.args = g.operands(c.Args)
	for _, callee := range g.invoke(at, c.Fun, c.Pos()) {
		if callee == (foreign{}) && !isAsync(static) {
			g.recordLibraryCall(site{caller: at.caller, via: at.via}, c)
		}
		for i, arg := range at.args {
			if inside, ok := g.callbackSite(at, callee, i-g.receivers(c.Fun, callee)); ok {
				g.invokeArgument(inside, arg)
			}
		}
	}
}

// callbackSite returns the site at which a callee calls its argument i, if it does.
func (g *callGraph) callbackSite(at site, callee value, i int) (site, bool) {
	f := g.nodes[callee]
	if f == nil || i < 0 || i >= len(f.params) {
		return site{}, false
	}

	g.analyze(f)
	between, ok := f.callbacks[f.params[i]]
	return site{caller: at.caller, via: slices.Concat(at.via, []*function{f}, between)}, ok
}

// recordLibraryCall assumes that a library calls the functions that it gets, and the methods of the interfaces.
// Printing is treated like logging: what a library calls to write its output is a root.
func (g *callGraph) recordLibraryCall(at site, c *ast.CallExpr) {
	for i, arg := range g.operands(c.Args) {
		if name := interfaceName(g.parameterType(c, i)); name != nil && name.Type().String() != "io.Writer" {
			for method := range name.Type().Underlying().(*types.Interface).Methods() {
				bound := g.bind(method, g.values(arg), map[types.Object]bool{})
				g.addEdges(at, g.callable(method.Signature(), bound), call{pos: arg.expr.Pos(), kind: throughLibrary})
			}
		} else if isFunction(g.typeOf(arg)) {
			g.invokeArgument(at, arg)
		}
	}
}

// recordStageTables records the lists of functions from which a loop takes the function that it calls.
func (g *callGraph) recordStageTables(fun ast.Expr) {
	selector := fun
	if element, ok := fun.(*ast.IndexExpr); ok {
		selector = element.Index
	}
	if !g.loopVariables[g.variable(selector)] {
		return
	}

	for _, v := range g.values(operand{fun, 0}) {
		if table, ok := v.(*ast.CompositeLit); ok {
			g.stageTables[table] = true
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

func isReflectiveCall(f *types.Func) bool {
	return f != nil && strings.HasPrefix(f.FullName(), "(reflect.Value).Call")
}

func isAsync(f *types.Func) bool {
	return f != nil && f.Pkg() != nil && slices.ContainsFunc(asyncLibraries, func(prefix string) bool {
		return strings.HasPrefix(f.Pkg().Path()+"."+f.Name(), prefix)
	})
}

// invoke records a call of every function that an expression may evaluate to, and returns these.
func (g *callGraph) invoke(at site, e ast.Expr, pos token.Pos) (callees []value) {
	for _, origin := range g.origins(at, e, map[*types.Var]bool{}) {
		for part := origin; part != nil; part = holder(part) {
			g.called[part] = true
		}

		if literal, ok := origin.(*ast.FuncLit); ok {
			g.walkLiteral(at, literal)
			continue
		}

		targets := g.callees(origin)
		callees = union(callees, targets...)
		v := g.variable(origin)
		if slices.Contains(at.caller.params, v) && !g.untracked[v] {
			at.recordCallback(v)
			continue
		}

		// A goroutine may run the callback of the function that started it.
		isCallback := at.caller.goroutine && v != nil && v.Kind() == types.ParamVar
		for _, target := range targets {
			if literal, ok := target.(*ast.FuncLit); ok && isCallback {
				g.walkLiteral(at, literal)
			} else {
				g.addEdges(at, []value{target}, g.describe(at, origin, pos))
			}
		}
	}
	return callees
}

// describe returns the edge for a call of fun, without its callee.
func (g *callGraph) describe(at site, fun ast.Expr, pos token.Pos) call {
	static := g.staticCallee(fun)
	if g.nodes[static] != nil && !at.goroutine {
		return call{pos: pos, kind: direct, args: at.args}
	}
	if static == nil || isOurs(static) {
		return call{pos: pos, kind: indirect}
	}

	edge := call{pos: pos, kind: throughLibrary, method: static}
	if selector, ok := fun.(*ast.SelectorExpr); ok {
		v := g.variable(selector.X)
		isUnchanged := !g.untracked[v] && len(g.aliases[v]) == 0
		if slices.Contains(at.caller.params, v) && types.IsInterface(v.Type()) && isUnchanged {
			edge.receiver = v
		}
	}
	return edge
}

// mayFollow reports whether the callee of one call may make the next, given its arguments.
func (g *callGraph) mayFollow(previous, next call) bool {
	params := previous.callee.params
	if next.receiver == nil || len(previous.args) != len(params) {
		return true
	}

	receivers := g.values(previous.args[slices.Index(params, next.receiver)])
	methods := g.bind(next.method, receivers, map[types.Object]bool{})
	return slices.ContainsFunc(methods, func(v value) bool { return g.nodes[v] == next.callee })
}

func (g *callGraph) invokeArgument(at site, arg operand) {
	if _, several := g.info.TypeOf(arg.expr).(*types.Tuple); several {
		g.addEdges(at, g.callable(signatureOf(g.typeOf(arg)), g.values(arg)), call{pos: arg.expr.Pos(), kind: indirect})
	} else {
		g.invoke(at, arg.expr, arg.expr.Pos())
	}
}

func (g *callGraph) walkLiteral(at site, literal *ast.FuncLit) {
	if !g.active[literal] {
		g.active[literal] = true
		g.walk(site{caller: at.caller, via: at.via}, literal.Body)
		delete(g.active, literal)
	}
}

// recordCallback records that the calling function calls its parameter v.
func (at site) recordCallback(v *types.Var) {
	if known, ok := at.caller.callbacks[v]; !ok || len(at.via) > len(known) {
		at.caller.callbacks[v] = at.via
	}
}

// addEdges adds an edge to each of our functions among the callees.
func (g *callGraph) addEdges(at site, callees []value, edge call) {
	for _, v := range callees {
		if callee := g.node(v); callee != nil {
			edge.via, edge.callee = at.via, callee
			at.caller.calls = append(at.caller.calls, edge)
		}
	}
}

// addLiteralRoots makes a root of each function literal for which no call was found.
func (g *callGraph) addLiteralRoots(p sourcePackage) {
	for n := range p.nodes() {
		if literal, ok := n.(*ast.FuncLit); ok && !g.called[literal] {
			g.node(literal)
		}
	}
}

// markHandlers makes a root of each function that is used as a value, if no call of that value was found.
func (g *callGraph) markHandlers(p sourcePackage) {
	for n := range p.nodes() {
		if id, ok := n.(*ast.Ident); ok && !g.called[id] {
			if f := g.nodes[g.staticCallee(id)]; f != nil {
				f.root = true
			}
		}
	}
}
