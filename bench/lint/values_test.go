package lint

import (
	"go/ast"
	"go/types"
	"slices"
)

// This file evaluates expressions, given what flow_test.go has found in the variables so far.

// operand is an expression, or one of its results if it has several.
type operand struct {
	expr  ast.Expr
	index int
}

func (f *flow) operands(list []ast.Expr) (all []operand) {
	for _, e := range list {
		all = append(all, operand{e, 0})
		if results, ok := f.info.TypeOf(e).(*types.Tuple); ok {
			for i := 1; i < results.Len(); i++ {
				all = append(all, operand{e, i})
			}
		}
	}
	return all
}

func (f *flow) typeOf(o operand) types.Type {
	switch t := f.info.TypeOf(o.expr).(type) {
	case nil:
		return types.Typ[types.Invalid]
	case *types.Tuple:
		return t.At(o.index).Type()
	default:
		return t
	}
}

// values returns what an operand may evaluate to.
func (f *flow) values(o operand) (found []value) {
	t := f.typeOf(o)
	if canHold(t) {
		found = f.contents(o)
	}

	named, ok := pointee(t).(*types.Named)
	switch {
	case !ok || types.IsInterface(named):
		return found
	case isOurs(named.Obj()) || isFunction(named):
		return union(found, named.Obj())
	}
	return union(found, foreign{})
}

// contents returns the values of an operand, apart from its own type.
func (f *flow) contents(o operand) (found []value) {
	e := ast.Unparen(o.expr)
	switch x := e.(type) {
	case *ast.FuncLit:
		return []value{x}
	case *ast.Ident:
		return f.named(f.info.ObjectOf(x))
	case *ast.CallExpr:
		return f.results(x, o.index)
	case *ast.CompositeLit:
		return f.elements(x)
	case *ast.SelectorExpr:
		if s := f.info.Selections[x]; s != nil && s.Kind() != types.FieldVal {
			return f.selectMethod(x, s)
		}
	case *ast.TypeAssertExpr:
		if isFunction(f.typeOf(o)) { // a function in a library's "any" may well be ours, so it stays unresolved
			found = slices.Clone(f.values(operand{x.X, 0}))
			return slices.DeleteFunc(found, func(v value) bool { return v == foreign{} })
		}
	}

	if inner := holder(e); inner != nil {
		return f.values(operand{inner, 0})
	}
	return nil
}

// named returns the values of a function or variable.
func (f *flow) named(object types.Object) []value {
	switch x := object.(type) {
	case *types.Func:
		if isOurs(x) {
			return []value{x.Origin()}
		}
		return []value{foreign{}}
	case *types.Var:
		if !isOurs(x) || isSetByApplications(x) {
			return union(f.held[x.Origin()], foreign{})
		}
		return f.held[x.Origin()]
	}
	return nil
}

func isSetByApplications(v *types.Var) bool {
	return v.IsField() && v.Exported() && isUnder(v.Pkg().Path(), modulePath+"/client")
}

func (f *flow) elements(literal *ast.CompositeLit) (found []value) {
	for _, element := range literal.Elts {
		if pair, keyed := element.(*ast.KeyValueExpr); keyed {
			found = union(found, f.values(operand{pair.Key, 0})...)
			element = pair.Value
		} else if isFunction(f.info.TypeOf(element)) {
			found = union(found, literal)
		}
		found = union(found, f.values(operand{element, 0})...)
	}
	return found
}

// results returns the values of one of a call's results. A library may return what it was given, or what a callback
// returned.
func (f *flow) results(c *ast.CallExpr, index int) (found []value) {
	if fun := f.info.Types[c.Fun]; fun.IsType() || fun.IsBuiltin() {
		return f.inputs(c)
	}

	for _, callee := range f.callees(c.Fun) {
		if signature := f.signature(callee); signature != nil {
			found = union(found, f.held[signature.Results().At(index)]...)
			continue
		}

		for _, input := range union(f.inputs(c), foreign{}) {
			found = union(found, input)
			if signature := f.signature(input); signature != nil {
				for result := range signature.Results().Variables() {
					found = union(found, f.held[result]...)
				}
			}
		}
	}
	return found
}

// inputs returns the values of a call's arguments and receiver.
func (f *flow) inputs(c *ast.CallExpr) (found []value) {
	for _, o := range f.withReceiver(c) {
		found = union(found, f.values(o)...)
	}
	return found
}

func (f *flow) withReceiver(c *ast.CallExpr) []operand {
	if method, ok := ast.Unparen(c.Fun).(*ast.SelectorExpr); ok && f.info.Selections[method] != nil {
		return append(f.operands(c.Args), operand{method.X, 0})
	}
	return f.operands(c.Args)
}

// selectMethod returns the methods that a selector may stand for. A method of one of our interfaces stands for all its
// implementations. Standard interfaces such as io.Writer have many unrelated ones, so for these, only the types that
// reach the receiver count.
func (f *flow) selectMethod(e *ast.SelectorExpr, s *types.Selection) []value {
	method := s.Obj().(*types.Func)
	receivers := f.values(operand{e.X, 0})
	if field := embeddedField(s.Recv(), s.Index()); field != nil {
		receivers = f.named(field)
	}
	found := f.bind(method, receivers, map[types.Object]bool{})

	_, generic := s.Recv().(*types.TypeParam)
	if isOurs(method) || generic || s.Kind() == types.MethodExpr {
		for _, other := range f.methods[method.Name()] {
			if implements(other.Signature().Recv().Type(), method) {
				found = union(found, other)
			}
		}
	}
	return found
}

// bind returns what runs when a method is called on any of the receivers, and passes them to it. seen has the embedded
// fields that were already searched.
func (f *flow) bind(method *types.Func, receivers []value, seen map[types.Object]bool) (found []value) {
	if receiver := method.Origin().Signature().Recv(); !types.IsInterface(receiver.Type()) {
		if isOurs(method) {
			f.add(receivers, receiver)
		} else if isFunction(receiver.Type()) { // an adapter, such as http.HandlerFunc
			return union(receivers, foreign{})
		}
		return f.named(method)
	}

	for _, v := range receivers {
		if v == (foreign{}) {
			found = union(found, v)
		}
		name, isType := v.(*types.TypeName)
		if !isType || !implements(name.Type(), method) {
			continue
		}

		concrete, path, _ := types.LookupFieldOrMethod(name.Type(), true, method.Pkg(), method.Name())
		if field := embeddedField(name.Type(), path); field == nil {
			found = union(found, f.bind(concrete.(*types.Func), receivers, seen)...)
		} else if !seen[field] {
			seen[field] = true
			found = union(found, f.bind(concrete.(*types.Func), f.named(field), seen)...)
		}
	}
	return found
}

// callees returns what a call of an expression may run.
func (f *flow) callees(e ast.Expr) []value {
	if want := signatureOf(f.info.TypeOf(e)); want != nil {
		return f.callable(want, f.values(operand{e, 0}))
	}
	return nil
}

// callable returns those values that can be called with the signature want.
func (f *flow) callable(want *types.Signature, values []value) (found []value) {
	for _, v := range values {
		switch v.(type) {
		case foreign, *ast.RangeStmt:
			found = append(found, v)
		case *types.Func, *ast.FuncLit:
			if fits(f.signature(v), want) {
				found = append(found, v)
			}
		}
	}
	return found
}

// signature returns nil unless a value is a function of ours.
func (f *flow) signature(v value) *types.Signature {
	switch x := v.(type) {
	case *types.Func:
		return x.Signature()
	case *ast.FuncLit:
		return signatureOf(f.info.TypeOf(x))
	}
	return nil
}

// receivers returns 1 if the callee's receiver is the first argument of fun, as in T.method(x), and otherwise 0.
func (f *flow) receivers(fun ast.Expr, callee value) int {
	if signature := f.signature(callee); signature != nil {
		return signatureOf(f.info.TypeOf(fun)).Params().Len() - signature.Params().Len()
	}
	return 0
}

// parameter returns the variable, if any, in which a callee gets argument i. Argument -1 is the receiver.
func (f *flow) parameter(callee value, i int) []types.Object {
	if loop, ok := callee.(*ast.RangeStmt); ok && i < 2 {
		return f.places(operand{[]ast.Expr{loop.Key, loop.Value}[i], 0})
	}

	signature := f.signature(callee)
	switch {
	case signature == nil:
		return nil
	case i < 0 || signature.Params().Len() == 0:
		return []types.Object{signature.Recv()}
	}
	return []types.Object{signature.Params().At(min(i, signature.Params().Len()-1))}
}

// parameterType returns the type as which a call passes argument i.
func (f *flow) parameterType(c *ast.CallExpr, i int) types.Type {
	signature := signatureOf(f.info.TypeOf(c.Fun))
	if last := signature.Params().Len() - 1; signature.Variadic() && i >= last {
		return signature.Params().At(last).Type().Underlying().(*types.Slice).Elem()
	}
	return signature.Params().At(i).Type()
}
