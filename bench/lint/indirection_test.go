package lint

import (
	"slices"
	"strings"
	"testing"
)

// depthOf returns the call graph of a snippet, and the rules that it breaks with a limit of so many calls.
func depthOf(t *testing.T, l loader, pkg, source string, calls int) (g *callGraph, rules []string) {
	t.Helper()

	p := l.typeCheck(t, pkg, l.parse(t, "snippet.go", "package main; "+source))
	g = buildCallGraph([]sourcePackage{p})
	for _, f := range checkDepth(g, calls) {
		rules = append(rules, f.rule)
	}
	return g, slices.Compact(rules)
}

func indirectionLoader(t *testing.T) loader {
	t.Helper()

	listed, _ := listPackages(t, ".", "net/http", "container/list", "sort")
	return newLoader(listed)
}

// Each snippet completes the chain main → a → b → c → d. Some have a method or a literal in the place of b.
func TestIndirectionHidesNoDepth(t *testing.T) {
	const rest = `; func main() { a() }; func b() { c() }; func c() { d() }; func d() {}`
	const closer = `; type t struct{}; func (t) Close() error { c(); return nil }`

	l := indirectionLoader(t)
	for name, source := range map[string]string{
		"field":               `type s struct{ f func() }; func a() { x := s{f: b}; x.f() }`,
		"field without key":   `var x = []*struct{ f func() }{{b}}; func a() { x[0].f() }`,
		"field set later":     `type s struct{ f func() }; func set(x *s) { x.f = b }; func a() { var x s; set(&x); x.f() }`,
		"literal in a field":  `type s struct{ f func() }; func a() { x := s{func() { c() }}; x.f() }`,
		"converted struct":    `type s struct{ f func() }; type u struct{ f func() }; func a() { u(s{b}).f() }`,
		"map":                 `var m = map[string]func(){"": b}; func a() { m[""]() }`,
		"map with ok":         `var m = map[int]func(){1: b}; func a() { if f, ok := m[1]; ok { f() } }`,
		"map filled later":    `func set(m map[int]func()) { m[1] = b }; func a() { m := map[int]func(){}; set(m); m[1]() }`,
		"slice":               `var s = []func(){b}; func a() { s[0]() }`,
		"keyed array":         `var s = [...]func(){1: b}; func a() { for _, k := range []int{1} { s[k]() } }`,
		"appended":            `func a() { var s []func(); s = append(s, b); for _, f := range s { f() } }`,
		"copied":              `func a() { s := make([]func(), 1); copy(s, []func(){b}); s[0]() }`,
		"variadic":            `func a() { run(c) }; func run(s ...func()) { s[0]() }`,
		"channel":             `func put(q chan func()) { q <- b }; func a() { q := make(chan func(), 1); put(q); (<-q)() }`,
		"result":              `func get() (int, func()) { return 0, b }; func a() { _, f := get(); f() }`,
		"named result":        `func get() (f func()) { f = b; return }; func a() { get()() }`,
		"pointer":             `func a() { f := d; p := &f; *p = b; f() }`,
		"assertion":           `func a() { var x any = b; x.(func())() }`,
		"type switch":         `func a() { switch f := any(b).(type) { case func(): f() } }`,
		"captured":            `func wrap(f func()) func() { return func() { f() } }; func a() { wrap(c)() }`,
		"stored callee":       `var s = []func(func()){run}; func run(f func()) { f() }; func a() { s[0](c) }`,
		"callback's callback": `func with(f func(func())) { f(c) }; func a() { with(func(g func()) { g() }) }`,
		"iterator":            `func all(func() bool) { c() }; func a() { for range all {} }`,
		"yielded":             `func all(yield func(func()) bool) { yield(b) }; func a() { for f := range all { f() } }`,

		"method value":        `func a() { s := []func() error{t{}.Close}; s[0]() }` + closer,
		"method expression":   `func a() { s := []func(t) error{t.Close}; s[0](t{}) }` + closer,
		"interface":           `type i interface{ Close() error }; func a() { i(t{}).Close() }` + closer,
		"standard interface":  `import "io"; var x io.Closer = &t{}; func a() { x.Close() }` + closer,
		"embedded interface":  `import "io"; type w struct{ io.Closer }; func a() { io.Closer(w{t{}}).Close() }` + closer,
		"interface argument":  `import "io"; type u int; func (u) Close() error { d(); return nil }; func end(x io.Closer) { x.Close() }; func a() { end(nil); end(u(1)) }`,
		"replaced argument":   `import "io"; type u int; func (u) Close() error { d(); return nil }; func end(x io.Closer) { x = u(1); x.Close() }; func a() { end(nil) }`,
		"error":               `type e int; func (e) Error() string { c(); return "" }; func a() { _ = error(e(1)).Error() }`,
		"called by a library": `import "sort"; type s struct{ sort.IntSlice }; func (s) Len() int { c(); return 0 }; func a() { sort.Sort(s{}) }`,
		"adapter":             `import "net/http"; func h(http.ResponseWriter, *http.Request) { c() }; func a() { http.Handler(http.HandlerFunc(h)).ServeHTTP(nil, nil) }`,

		"generic field":     `type box[T any] struct{ v T }; func a() { box[func()]{b}.v() }`,
		"generic result":    `func same[T any](v T) T { return v }; func a() { same(b)() }`,
		"generic callback":  `func run[F ~func()](f F) { f() }; func a() { run(c) }`,
		"constraint":        `import "io"; type u int; func (u) Close() error { d(); return nil }; func run[T io.Closer]() { var x T; x.Close() }; func a() { run[u]() }`,
		"library container": `import "sync/atomic"; func a() { var p atomic.Pointer[func()]; p.Store(new(b)); (*p.Load())() }`,
		"library result":    `import "slices"; func a() { slices.Clone([]func(){b})[0]() }`,
	} {
		t.Run(name, func(t *testing.T) {
			if _, got := depthOf(t, l, "node", source+rest, maxCalls); !slices.Equal(got, []string{"depth"}) {
				t.Errorf("got %q, want a chain that is too deep", got)
			}
			if _, got := depthOf(t, l, "node", source+rest, maxCalls+1); got != nil {
				t.Errorf("with one more call allowed: got %q, want no finding", got)
			}
		})
	}
}

func TestUnresolvedCallsAreFound(t *testing.T) {
	l := indirectionLoader(t)
	for _, source := range []string{
		`type s struct{ f func() }; func a(x s) { x.f() }`,
		`type i interface{ m() }; func a(x i) { x.m() }`,
		`import "reflect"; func a() { reflect.ValueOf(b).Call(nil) }; func b() {}`,
		`import "unsafe"; func a(p unsafe.Pointer) { (*(*func())(p))() }`,
		`import "container/list"; func a(l *list.List) { l.PushBack(b); l.Front().Value.(func())() }; func b() {}`,
	} {
		if _, got := depthOf(t, l, "node", source, maxCalls); !slices.Equal(got, []string{"unresolved call"}) {
			t.Errorf("%s: got %q, want an unresolved call", source, got)
		}
	}
}

func TestOnlyAListedDispatcherStartsACount(t *testing.T) {
	const entry = "gateway/rest.newEndpoint: h"
	const source = `var routes = map[string]func(){"": a}; func newEndpoint() { h := routes[""]; h() }
		func a() { b() }; func b() { c() }; func c() { d() }; func d() {}`

	for pkg, listed := range map[string]bool{"gateway/rest": true, "node": false} {
		g, got := depthOf(t, newLoader(nil), pkg, source, maxCalls)
		stale := slices.ContainsFunc(checkDispatchers(g), func(f finding) bool { return strings.HasPrefix(f.message, entry) })
		if (got == nil) != listed || stale == listed {
			t.Errorf("%s: got findings %q and stale = %v, with listed = %v", pkg, got, stale, listed)
		}
		if _, got := depthOf(t, newLoader(nil), pkg, source, maxCalls-1); got == nil {
			t.Errorf("%s: the handler's own depth was not checked", pkg)
		}
	}
}

func TestAnInlinedClosureDoesNotExemptItsFunction(t *testing.T) {
	for name, want := range map[string]bool{"a": true, "t.m": true, "a.func1": false, "a.deferwrap1": false,
		"a.gowrap2": false, "a-range1": false} {
		if got := saysInlinable(" can inline " + name); got != want {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}
