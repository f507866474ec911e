package lint

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// channelUse is a send or a receive.
type channelUse struct {
	channel types.Object // a variable or a field
	pos     token.Pos
	end     token.Pos // of the operation or the call that leads to it; operands come first in this order
	sends   bool
	isData  bool // what is sent is neither empty nor a constant
	waits   bool // false in a select with a default case
}

// channelFlow knows where the channels of a program come from.
type channelFlow struct {
	info    *types.Info
	sources map[types.Object][]ast.Expr // what is assigned to a variable, field or parameter, or returned by a function
	bodies  map[types.Object]*ast.BlockStmt
}

// checkLocks reports what imitates a mutex: a semaphore of size one, a test-and-set of an atomic flag or integer, and a
// channel with one slot that a goroutine empties and then fills, or fills with a token and then empties. Either half
// may be in a callee.
//
// Replacing an unread message is not locking, because it waits for nobody. Trying to get a token is.
func checkLocks(packages []sourcePackage) []finding {
	flow := channelFlow{packages[0].info, map[types.Object][]ast.Expr{}, map[types.Object]*ast.BlockStmt{}}
	for _, p := range packages {
		for n := range p.nodes() {
			flow.record(n)
		}
	}

	var found []finding
	for _, p := range packages {
		for n := range p.nodes() {
			if flow.isTestAndSet(n) {
				found = append(found, p.finding(n.Pos(), "lock", "a test-and-set is a lock; give its state to one goroutine"))
			}

			var uses []channelUse
			switch x := n.(type) {
			case *ast.FuncDecl:
				uses = flow.usesIn(x.Body, maxCalls)
			case *ast.FuncLit:
				uses = flow.usesIn(x.Body, maxCalls)
			case *ast.CallExpr:
				if flow.makesOneSlot(x, "NewWeighted") {
					found = append(found, p.finding(x.Pos(), "lock", "a semaphore of size 1 is a lock"))
				}
			}

			for i, use := range uses {
				if acquires(uses, i) && flow.hasOneSlot(use.channel, map[types.Object]bool{}) {
					found = append(found, p.finding(use.pos, "lock", "the channel %s is a lock; give its state to one goroutine",
						use.channel.Name()))
				}
			}
		}
	}
	return sortFindings(found)
}

// isTestAndSet reports whether a syntax node claims an atomic.Bool or atomic.Int64, and learns whether it was free.
// Raising a maximum, draining a counter and noticing that a published value has changed claim nothing.
func (flow channelFlow) isTestAndSet(n ast.Node) bool {
	switch x := n.(type) {
	case *ast.CallExpr:
		switch flow.atomicMethod(x) {
		case "Bool.CompareAndSwap", "Int64.And", "Int64.Or":
			return true
		case "Int64.CompareAndSwap":
			return slices.ContainsFunc(x.Args, func(e ast.Expr) bool { return flow.constant(e) != "" })
		case "Bool.Swap", "Int64.Swap":
			return !slices.Contains([]string{"", "0", "false"}, flow.constant(x.Args[len(x.Args)-1]))
		}
	case *ast.BinaryExpr: // a semaphore of size one
		isComparison := x.Op.Precedence() == token.EQL.Precedence()
		return isComparison && (flow.isIncrement(x.X) && flow.constant(x.Y) == "1" ||
			flow.isIncrement(x.Y) && flow.constant(x.X) == "1")
	}
	return false
}

// isIncrement reports whether an expression adds 1 to an atomic.Int64.
func (flow channelFlow) isIncrement(e ast.Expr) bool {
	call, ok := ast.Unparen(e).(*ast.CallExpr)
	return ok && flow.atomicMethod(call) == "Int64.Add" && flow.constant(call.Args[len(call.Args)-1]) == "1"
}

// atomicMethod returns the method of sync/atomic that a call names, such as "Bool.Swap", or "".
func (flow channelFlow) atomicMethod(call *ast.CallExpr) string {
	if f, ok := flow.named(call).(*types.Func); ok && len(call.Args) > 0 {
		if name, isAtomic := strings.CutPrefix(f.FullName(), "(*sync/atomic."); isAtomic {
			return strings.Replace(name, ")", "", 1)
		}
	}
	return ""
}

// constant returns the value of a constant expression, or "" for any other.
func (flow channelFlow) constant(e ast.Expr) string {
	if value := flow.info.Types[e].Value; value != nil {
		return value.String()
	}
	return ""
}

// acquires reports whether uses[i] takes a channel's content or slot, which the channel's next use gives back.
func acquires(uses []channelUse, i int) bool {
	use, later := uses[i], uses[i+1:]
	next := slices.IndexFunc(later, func(other channelUse) bool { return other.channel == use.channel })
	if next < 0 || later[next].sends == use.sends {
		return false
	}
	if carriesTokens(use.channel) || use.sends && !use.isData {
		return !use.waits || later[next].waits // otherwise a loop wakes itself up
	}
	return use.waits && !use.isData && later[next].waits
}

// carriesTokens reports whether o is a channel of struct{}.
func carriesTokens(o types.Object) bool {
	if o == nil {
		return false
	}
	c, ok := o.Type().Underlying().(*types.Chan)
	return ok && c.Elem().Underlying().String() == "struct{}"
}

// named returns the variable, field or function that an expression names, indexes or calls, or nil.
func (flow channelFlow) named(e ast.Expr) types.Object {
	switch x := ast.Unparen(e).(type) {
	case *ast.Ident:
		o := flow.info.ObjectOf(x)
		if v, ok := o.(*types.Var); ok {
			return v.Origin()
		}
		return o
	case *ast.SelectorExpr:
		return flow.named(x.Sel)
	case *ast.IndexExpr:
		return flow.named(x.X)
	case *ast.CallExpr:
		return flow.named(x.Fun)
	}
	return nil
}

// arguments returns the argument for each parameter of a direct call.
func (flow channelFlow) arguments(call *ast.CallExpr) map[types.Object]ast.Expr {
	bound := map[types.Object]ast.Expr{}
	if f, ok := flow.named(call).(*types.Func); ok {
		params := f.Signature().Params()
		for i := range min(params.Len(), len(call.Args)) {
			bound[params.At(i)] = call.Args[i]
		}
		if method, ok := call.Fun.(*ast.SelectorExpr); ok && f.Signature().Recv() != nil {
			bound[f.Signature().Recv()] = method.X
		}
	}
	return bound
}

// record notes the values that a syntax node passes on.
func (flow channelFlow) record(n ast.Node) {
	add := func(to types.Object, values ...ast.Expr) { flow.sources[to] = append(flow.sources[to], values...) }

	switch x := n.(type) {
	case *ast.AssignStmt:
		for i, target := range x.Lhs {
			add(flow.named(target), x.Rhs[min(i, len(x.Rhs)-1)])
		}
	case *ast.ValueSpec:
		for i, value := range x.Values {
			add(flow.named(x.Names[i]), value)
		}
	case *ast.CompositeLit:
		fields, isStruct := flow.info.TypeOf(x).Underlying().(*types.Struct)
		for i, element := range x.Elts {
			if pair, ok := element.(*ast.KeyValueExpr); ok {
				add(flow.named(pair.Key), pair.Value)
			} else if isStruct {
				add(fields.Field(i).Origin(), element)
			}
		}
	case *ast.CallExpr:
		for param, argument := range flow.arguments(x) {
			add(param, argument)
		}
	case *ast.FuncDecl:
		flow.bodies[flow.named(x.Name)] = x.Body
		for inner := range ast.Preorder(x) {
			if r, ok := inner.(*ast.ReturnStmt); ok {
				add(flow.named(x.Name), r.Results...)
			}
		}
	}
}

// makesOneSlot reports whether an expression calls the given constructor with the constant size 1.
func (flow channelFlow) makesOneSlot(e ast.Expr, constructor string) bool {
	call, ok := e.(*ast.CallExpr)
	if !ok || len(call.Args) == 0 || flow.named(call) == nil || flow.named(call).Name() != constructor {
		return false
	}
	size := flow.info.Types[call.Args[len(call.Args)-1]].Value
	return size != nil && size.String() == "1"
}

// hasOneSlot reports whether o may hold a channel of capacity 1.
func (flow channelFlow) hasOneSlot(o types.Object, seen map[types.Object]bool) bool {
	if o == nil || seen[o] {
		return false
	}
	seen[o] = true

	return slices.ContainsFunc(flow.sources[o], func(e ast.Expr) bool {
		return flow.makesOneSlot(e, "make") || flow.hasOneSlot(flow.named(e), seen)
	})
}

// usesIn returns the sends and receives of a function's body in order, with those up to depth calls below it. It omits
// those of the goroutines that the function starts.
func (flow channelFlow) usesIn(body *ast.BlockStmt, depth int) []channelUse {
	if body == nil || depth < 0 {
		return nil
	}

	var uses []channelUse
	ast.PreorderStack(body, nil, func(n ast.Node, parents []ast.Node) bool {
		switch x := n.(type) {
		case *ast.GoStmt:
			return false
		case *ast.SendStmt:
			sent := flow.info.Types[x.Value]
			isData := sent.Value == nil && sent.Type != nil && sent.Type.Underlying().String() != "struct{}"
			uses = append(uses, channelUse{flow.named(x.Chan), x.Pos(), x.End() + 1, true, isData, !isPolled(x, parents)})
		case *ast.UnaryExpr:
			if x.Op == token.ARROW {
				uses = append(uses, channelUse{channel: flow.named(x.X), pos: x.Pos(), end: x.End(), waits: !isPolled(x, parents)})
			}
		case *ast.CallExpr:
			callee := flow.named(x)
			if callee != nil && (callee.Name() == "Go" || callee.Name() == "AfterFunc") {
				return false
			}
			for _, use := range flow.usesIn(flow.bodies[callee], depth-1) {
				if argument, ok := flow.arguments(x)[use.channel]; ok {
					use.channel = flow.named(argument)
				}
				use.end = x.End()
				uses = append(uses, use)
			}
		}
		return true
	})

	slices.SortStableFunc(uses, func(a, b channelUse) int { return int(a.end - b.end) })
	return uses
}

// isPolled reports whether a send or receive is a case of a select that has a default case.
func isPolled(operation ast.Node, parents []ast.Node) bool {
	for i, parent := range parents {
		if clause, ok := parent.(*ast.CommClause); ok && operation.Pos() < clause.Colon {
			isDefault := func(s ast.Stmt) bool { return s.(*ast.CommClause).Comm == nil }
			return slices.ContainsFunc(parents[i-1].(*ast.BlockStmt).List, isDefault)
		}
	}
	return false
}

func TestLocksAreFound(t *testing.T) {
	const prelude = `package main
type hub struct { count chan int; turn, slots chan struct{} }
func newCount() chan int { c := make(chan int, 1); c <- 0; return c }
func newHub() hub { return hub{newCount(), make(chan struct{}, 1), make(chan struct{}, 8)} }
func take[T any](c chan T) T { return <-c }
func put[T any](c chan T, value T) { c <- value }
func (h hub) lock() { h.turn <- struct{}{} }
func (h hub) unlock() { <-h.turn }
func poll[T any](c chan T) bool { select { case <-c: return true; default: return false } }
func offer[T any](c chan T, value T) bool { select { case c <- value: return true; default: return false } }
func NewWeighted(int64) {}
`
	for _, c := range []struct {
		name, body string
		want       int
	}{
		{"state that is put back", `n := <-h.count; h.count <- n + 1`, 1},
		{"in one statement", `h.count <- <-h.count + 1`, 1},
		{"deferred", `n := <-h.count; defer func() { h.count <- n }()`, 1},
		{"through a variable", `c := h.count; n := <-c; c <- n`, 1},
		{"through parameters", `put(h.count, take(h.count)+1)`, 1},
		{"in a goroutine", `go func() { n := <-h.count; h.count <- n }()`, 1},
		{"with a timeout", `select { case n := <-h.count: h.count <- n; case <-h.slots: }`, 1},
		{"a token", `c := make(chan bool, 1); c <- true; println(); <-c`, 1},
		{"methods", `h.lock(); defer h.unlock()`, 1},
		{"a semaphore of one", `NewWeighted(1)`, 1},
		{"a try-lock", `select { case h.turn <- struct{}{}: h.unlock(); default: }`, 1},
		{"a try-lock that takes the token", `if poll(h.turn) { put(h.turn, struct{}{}) }`, 1},
		{"a try-lock that never waits", `if offer(h.turn, struct{}{}) { poll(h.turn) }`, 1},

		{"larger semaphores", `NewWeighted(2); h.slots <- struct{}{}; <-h.slots`, 0},
		{"the newest message wins", `select { case <-h.count: default: }; h.count <- 1`, 0},
		{"a wake-up", `<-h.turn; select { case h.turn <- struct{}{}: default: }`, 0},
		{"a reply", `c := make(chan int, 1); go func() { c <- 1 }(); <-c`, 0},
		{"a result that is known early", `c := make(chan hub, 1); c <- h; <-c`, 0},
		{"two channels", `put(make(chan int, 1), take(h.count))`, 0},
	} {
		l := newLoader(nil)
		p := l.typeCheck(t, "node", l.parse(t, "snippet.go", prelude+"func use(h hub) { "+c.body+" }"))
		if got := checkLocks([]sourcePackage{p}); len(got) != c.want {
			t.Errorf("%s: got %v, want %d findings", c.name, got, c.want)
		}
	}
}

func TestAtomicLocksAreFound(t *testing.T) {
	const prelude = `package main
import "sync/atomic"
const free, held = 0, 1
type guard struct { atomic.Bool }
`
	listed, _ := listPackages(t, ".", "sync/atomic")
	for _, c := range []struct {
		name, body string
		want       int
	}{
		{"a try-lock", `if b.CompareAndSwap(false, true) { defer b.Store(false) }`, 1},
		{"a spin lock", `for !b.CompareAndSwap(false, true) { }; b.Store(false)`, 1},
		{"a swap", `if !b.Swap(true) { b.Store(false) }`, 1},
		{"an embedded flag", `var g guard; g.CompareAndSwap(false, true)`, 1},
		{"named states", `if n.CompareAndSwap(free, held) { n.Store(free) }`, 1},
		{"an owner", `if n.CompareAndSwap(free, v) { n.Store(free) }`, 1},
		{"a swapped integer", `if n.Swap(held) == free { n.Store(free) }`, 1},
		{"a bit", `if n.Or(held)&held == 0 { n.Store(free) }`, 1},
		{"the first to count", `if n.Add(1) == 1 { println() }; n.Add(-1)`, 1},
		{"the second to count", `defer n.Add(-1); if 1 < n.Add(1) { return }`, 1},

		{"a published flag", `b.Store(true); println(b.Load()); b.Store(false)`, 0},
		{"a change", `if b.Swap(v > 0) != (v > 0) { println() }`, 0},
		{"a consumed flag", `if b.Swap(false) { println() }`, 0},
		{"a counter", `println(n.Add(1) - 1, n.Swap(0))`, 0},
		{"a larger semaphore", `defer n.Add(-1); if n.Add(1) > 8 { return }`, 0},
		{"a maximum", `for old := n.Load(); old < v; old = n.Load() { n.CompareAndSwap(old, v) }`, 0},
	} {
		l := newLoader(listed)
		source := prelude + "func use(b *atomic.Bool, n *atomic.Int64, v int64) { " + c.body + " }"
		p := l.typeCheck(t, "node", l.parse(t, "snippet.go", source))
		if got := checkLocks([]sourcePackage{p}); len(got) != c.want {
			t.Errorf("%s: got %v, want %d findings", c.name, got, c.want)
		}
	}
}
