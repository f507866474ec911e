package lint

import (
	"go/types"
	"slices"
)

// This file has the questions about types that tracing values needs.

func isOurs(o types.Object) bool {
	return o.Pkg() != nil && isUnder(o.Pkg().Path(), modulePath)
}

// signatureOf returns the signature of a function type, or of a type parameter that stands for one; otherwise nil.
func signatureOf(t types.Type) *types.Signature {
	if t == nil {
		return nil
	}

	switch x := t.Underlying().(type) {
	case *types.Signature:
		return x
	case *types.Union:
		return signatureOf(x.Term(0).Type())
	case *types.Interface:
		for embedded := range x.EmbeddedTypes() {
			if signature := signatureOf(embedded); signature != nil {
				return signature
			}
		}
	}
	return nil
}

func isFunction(t types.Type) bool { return signatureOf(t) != nil }

// pointee returns the type that t points to, or t if it is no pointer.
func pointee(t types.Type) types.Type {
	if pointer, ok := t.Underlying().(*types.Pointer); ok {
		t = pointer.Elem()
	}
	return types.Unalias(t)
}

// elementTypes returns what a container holds. A library's generic struct, such as atomic.Pointer, is a container too.
func elementTypes(t types.Type) []types.Type {
	switch x := t.Underlying().(type) {
	case *types.Map:
		return []types.Type{x.Key(), x.Elem()}
	case interface{ Elem() types.Type }:
		return []types.Type{x.Elem()}
	case *types.Struct:
		if named, ok := types.Unalias(t).(*types.Named); ok && !isOurs(named.Obj()) {
			return slices.Collect(named.TypeArgs().Types())
		}
	}
	return nil
}

// canHold reports whether a type is a function, an interface, or a container of these.
func canHold(t types.Type, outer ...types.Type) bool {
	if isFunction(t) || types.IsInterface(t) {
		return true
	}
	return !slices.Contains(outer, t) &&
		slices.ContainsFunc(elementTypes(t), func(element types.Type) bool { return canHold(element, append(outer, t)...) })
}

func isContainer(t types.Type) bool { return canHold(t) && len(elementTypes(t)) > 0 }

// interfaceName returns the name of a declared interface, or nil. It omits error, which libraries mostly just pass on.
func interfaceName(t types.Type) types.Object {
	if named, ok := types.Unalias(t).(*types.Named); ok && types.IsInterface(t) && named.Obj().Pkg() != nil {
		return named.Obj()
	}
	return nil
}

// embeddedField returns the field of t from which the method at a selection's path is promoted, or nil.
func embeddedField(t types.Type, path []int) (field *types.Var) {
	for _, i := range path[:len(path)-1] {
		field = pointee(t).Underlying().(*types.Struct).Field(i)
		t = field.Type()
	}
	return field
}

// implements reports whether a method belongs to an interface that t may implement, with suitable type arguments.
func implements(t types.Type, abstract *types.Func) bool {
	iface, ok := abstract.Signature().Recv().Type().Underlying().(*types.Interface)
	if !ok {
		return false
	}

	for want := range iface.Methods() {
		found, _, _ := types.LookupFieldOrMethod(t, true, want.Pkg(), want.Name())
		if method, ok := found.(*types.Func); !ok || !fits(method.Signature(), want.Signature()) {
			return false
		}
	}
	return true
}

// fits reports whether a function may be called with the signature want.
func fits(have, want *types.Signature) bool {
	params := typesOf(have.Params())
	if have.Recv() != nil && want.Recv() == nil && want.Params().Len() == len(params)+1 { // a method expression
		params = slices.Insert(params, 0, want.Params().At(0).Type())
	}

	same := func(a, b types.Type) bool { return types.Identical(a, b) || isGeneric(a) || isGeneric(b) }
	return slices.EqualFunc(params, typesOf(want.Params()), same) &&
		slices.EqualFunc(typesOf(have.Results()), typesOf(want.Results()), same)
}

func typesOf(tuple *types.Tuple) (all []types.Type) {
	for v := range tuple.Variables() {
		all = append(all, v.Type())
	}
	return all
}

// isGeneric reports whether a type mentions a type parameter.
func isGeneric(t types.Type) bool {
	parts := elementTypes(t)
	switch x := types.Unalias(t).(type) {
	case *types.TypeParam:
		return true
	case *types.Named:
		parts = slices.Collect(x.TypeArgs().Types())
	case *types.Signature:
		parts = slices.Concat(typesOf(x.Params()), typesOf(x.Results()))
	}
	return slices.ContainsFunc(parts, isGeneric)
}
