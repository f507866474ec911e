package lint

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

// This file finds the functions, and the implementations of interfaces, that each variable may hold. It errs towards
// too many: it ignores the order of statements, a field is one variable for all values of its struct, and a map, slice,
// channel or pointer holds whatever its elements hold.

// value is what a call can depend on. It is one of:
//
//	*types.Func        a function or method of ours
//	*ast.FuncLit       a function literal
//	*ast.RangeStmt     the body of a loop, which an iterator calls
//	*ast.CompositeLit  a list of functions
//	*types.TypeName    a type whose methods an interface can call
//	foreign            something that a library or an application has made
type value any

type foreign struct{}

type flow struct {
	info    *types.Info
	methods map[string][]*types.Func // ours, by name

	held    map[types.Object][]value // by variable; for an interface's name, what libraries were given as that type
	changed bool
}

// traceValues applies all assignments of the packages, until no variable gains a value.
func traceValues(packages []sourcePackage) *flow {
	f := &flow{info: packages[0].info, methods: map[string][]*types.Func{}, held: map[types.Object][]value{}}

	var steps []func()
	var structs []*types.Struct
	for _, p := range packages {
		for n := range p.nodes() {
			if step := f.stepFor(n); step != nil {
				steps = append(steps, step)
			}
			if d, ok := n.(*ast.FuncDecl); ok && d.Recv != nil {
				f.methods[d.Name.Name] = append(f.methods[d.Name.Name], f.info.Defs[d.Name].(*types.Func))
			}
			if s, ok := n.(*ast.StructType); ok {
				structs = append(structs, f.info.TypeOf(s).(*types.Struct))
			}
		}
	}

	for f.changed = true; f.changed; {
		f.changed = false
		for _, step := range steps {
			step()
		}
		f.shareFields(structs)
	}
	return f
}

// stepFor returns a function that applies the assignments of a node, or nil if it has none.
func (f *flow) stepFor(n ast.Node) func() {
	switch x := n.(type) {
	case *ast.AssignStmt:
		return func() { assignAll(f, x.Lhs, x.Rhs) }
	case *ast.ValueSpec:
		return func() { assignAll(f, x.Names, x.Values) }
	case *ast.SendStmt:
		return func() { f.assign(operand{x.Value, 0}, f.places(operand{x.Chan, 0})...) }
	case *ast.IndexExpr: // a map holds its keys too
		return func() { f.assign(operand{x.Index, 0}, f.places(operand{x.X, 0})...) }
	case *ast.RangeStmt:
		return func() { f.assignRange(x) }
	case *ast.TypeSwitchStmt:
		return func() { f.assignCases(x) }
	case *ast.CompositeLit:
		return func() { f.assignFields(x) }
	case *ast.CallExpr:
		return func() { f.assignArguments(x) }
	case *ast.FuncLit:
		returns := returnsOf(x.Body)
		return func() { f.assignResults(f.signature(x), returns) }
	case *ast.FuncDecl:
		returns := returnsOf(x)
		return func() {
			f.assignResults(f.signature(f.info.Defs[x.Name]), returns)
			if x.Name.IsExported() {
				f.export(f.info.Defs[x.Name].(*types.Func))
			}
		}
	}
	return nil
}

func returnsOf(body ast.Node) (returns []*ast.ReturnStmt) {
	ast.Inspect(body, func(n ast.Node) bool {
		if r, ok := n.(*ast.ReturnStmt); ok {
			returns = append(returns, r)
		}
		_, literal := n.(*ast.FuncLit)
		return !literal
	})
	return returns
}

func union(to []value, more ...value) []value {
	to = slices.Clip(to)
	for _, v := range more {
		if !slices.Contains(to, v) {
			to = append(to, v)
		}
	}
	return to
}

// add records that each of the places may hold the values.
func (f *flow) add(values []value, places ...types.Object) {
	for _, place := range places {
		if !canHold(place.Type()) {
			continue
		}
		if all := union(f.held[place], values...); len(all) > len(f.held[place]) {
			f.held[place] = all
			f.changed = true
		}
	}
}

// assign copies an operand's values. The copy of a container shares its elements, so these also flow back.
func (f *flow) assign(from operand, places ...types.Object) {
	for _, place := range places {
		if !canHold(place.Type()) {
			continue
		}

		f.add(f.values(from), place)
		if isContainer(f.typeOf(from)) {
			f.add(f.held[place], f.places(from)...)
		}
		if !isOurs(place) {
			f.expose(f.held[place])
		}
	}
}

func assignAll[E ast.Expr](f *flow, targets []E, sources []ast.Expr) {
	for i, from := range f.operands(sources) {
		f.assign(from, f.places(operand{targets[i], 0})...)
	}
}

func (f *flow) assignResults(signature *types.Signature, returns []*ast.ReturnStmt) {
	for _, r := range returns {
		for i, from := range f.operands(r.Results) {
			f.assign(from, signature.Results().At(i))
		}
	}
}

func (f *flow) assignRange(loop *ast.RangeStmt) {
	f.assign(operand{loop.X, 0}, slices.Concat(f.parameter(loop, 0), f.parameter(loop, 1))...)
	for _, iterator := range f.callees(loop.X) {
		f.add([]value{loop}, f.parameter(iterator, 0)...)
	}
}

func (f *flow) assignCases(s *ast.TypeSwitchStmt) {
	if header, ok := s.Assign.(*ast.AssignStmt); ok {
		for _, clause := range s.Body.List {
			f.assign(operand{header.Rhs[0].(*ast.TypeAssertExpr).X, 0}, f.info.Implicits[clause])
		}
	}
}

func (f *flow) assignFields(literal *ast.CompositeLit) {
	fields, ok := pointee(f.info.TypeOf(literal)).Underlying().(*types.Struct)
	if !ok {
		return
	}

	for i, element := range literal.Elts {
		if pair, keyed := element.(*ast.KeyValueExpr); keyed {
			f.assign(operand{pair.Value, 0}, f.places(operand{pair.Key, 0})...)
		} else {
			f.assign(operand{element, 0}, fields.Field(i).Origin())
		}
	}
}

// shareFields lets structs that can be converted to each other hold the same functions.
func (f *flow) shareFields(structs []*types.Struct) {
	for _, from := range structs {
		for i := range from.NumFields() {
			if field := from.Field(i); len(f.held[field]) == 0 || field.Embedded() {
				continue
			}
			for _, to := range structs {
				if types.IdenticalIgnoreTags(from, to) {
					f.add(f.held[from.Field(i)], to.Field(i))
				}
			}
		}
	}
}

func (f *flow) assignArguments(c *ast.CallExpr) {
	if fun := f.info.Types[c.Fun]; fun.IsType() || fun.IsBuiltin() {
		if name := types.ExprString(c.Fun); name == "copy" || name == "append" {
			f.add(f.inputs(c), f.places(operand{c.Args[0], 0})...)
		}
		return
	}

	for _, callee := range f.callees(c.Fun) {
		if callee == (foreign{}) {
			f.passToLibrary(c)
			continue
		}
		for i, from := range f.operands(c.Args) {
			f.assign(from, f.parameter(callee, i-f.receivers(c.Fun, callee))...)
		}
	}
}

// passToLibrary assumes that a library stores each argument in every container that it gets, and passes it to every
// callback.
func (f *flow) passToLibrary(c *ast.CallExpr) {
	inputs := f.inputs(c)
	for _, e := range f.withReceiver(c) {
		if isContainer(f.typeOf(e)) {
			f.add(union(inputs, foreign{}), f.places(e)...)
		}
	}

	for i, arg := range f.operands(c.Args) {
		values := f.values(arg)
		f.expose(values)
		if name := interfaceName(f.parameterType(c, i)); name != nil {
			f.add(values, name)
		}
		for _, callback := range f.callees(arg.expr) {
			for j := range signatureOf(f.typeOf(arg)).Params().Len() {
				f.add(inputs, f.parameter(callback, j)...)
			}
		}
	}
}

// export records that foreign code may call a function, and the functions that it returns.
func (f *flow) export(function *types.Func) {
	signature := function.Signature()
	for param := range signature.Params().Variables() {
		f.add([]value{foreign{}}, param)
	}
	if signature.Recv() != nil {
		f.add([]value{foreign{}}, signature.Recv())
	}
	for result := range signature.Results().Variables() {
		f.expose(f.held[result])
	}
}

// expose records that foreign code may call some functions, with its own values or with those that we gave it.
func (f *flow) expose(values []value) {
	for _, v := range values {
		if signature := f.signature(v); signature != nil {
			for param := range signature.Params().Variables() {
				f.add(union(f.held[interfaceName(param.Type())], foreign{}), param)
			}
		}
	}
}

// places returns the variables that change when something is stored in an operand, or in its elements.
func (f *flow) places(o operand) (places []types.Object) {
	switch x := ast.Unparen(o.expr).(type) {
	case *ast.Ident:
		if v, ok := f.info.ObjectOf(x).(*types.Var); ok {
			return []types.Object{v.Origin()}
		}
	case *ast.CallExpr:
		for _, callee := range f.callees(x.Fun) {
			if signature := f.signature(callee); signature != nil && o.index < signature.Results().Len() {
				places = append(places, signature.Results().At(o.index))
			}
		}
		if len(places) > 0 {
			return places
		}
		for _, input := range f.withReceiver(x) { // a conversion or a library may return the container that it got
			if isContainer(f.typeOf(input)) {
				places = append(places, f.places(input)...)
			}
		}
	default:
		if inner := holder(x); inner != nil {
			return f.places(operand{inner, 0})
		}
	}
	return places
}

// holder returns the part of an expression that holds the same values as the whole, or nil.
func holder(e ast.Expr) ast.Expr {
	switch x := e.(type) {
	case *ast.SelectorExpr:
		return x.Sel
	case *ast.IndexExpr:
		return x.X
	case *ast.IndexListExpr:
		return x.X
	case *ast.SliceExpr:
		return x.X
	case *ast.StarExpr:
		return x.X
	case *ast.TypeAssertExpr:
		return x.X
	case *ast.UnaryExpr:
		if x.Op == token.AND || x.Op == token.ARROW {
			return x.X
		}
	}
	return nil
}
