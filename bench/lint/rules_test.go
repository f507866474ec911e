package lint

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// snippetCalls is the depth limit for the snippets below. It is lower than maxCalls to keep them short.
const snippetCalls = 2

// snippetLoader returns a loader for the snippets below.
func snippetLoader(t *testing.T) loader {
	t.Helper()

	listed, _ := listPackages(t, ".", "bytes", "math/rand", "os", "sync", "sync/atomic", "time", rocksDB)
	return newLoader(listed)
}

func TestEachRuleReportsItsViolations(t *testing.T) {
	const (
		header     = "header: move this statement out of the if or switch header"
		stageTable = "stage table: these functions only run in order; call them directly"
	)
	cases := []struct{ name, pkg, source, want string }{
		{"clean", "node", `func a() int { x := 1; x++; return x }; func main() { println(a()) }`, ""},
		{"pointer receiver", "node", `type t int; func (x *t) a() {}`, "receiver: a has a pointer receiver"},
		{"receiver assigned", "node", `type t struct{ n int }; func (x t) a() { x.n = 1 }`,
			"receiver: a method modifies its receiver x"},
		{"receiver's map assigned", "node", `type t map[int]int; func (x t) a() { x[1]++ }`,
			"receiver: a method modifies its receiver x"},
		{"reader method", "node", `type t struct{ n int }; func (x t) a() int { return x.n }`, ""},
		{"variable assigned", "node", `var v int; func a() { v = 1 }`, "package variable: v: assigned"},
		{"variable counted", "node", `var v int; func a() { v++ }`, "package variable: v: assigned"},
		{"element assigned", "node", `var v = map[string]int{}; func a() { v["x"] = 1 }`, "package variable: v: assigned"},
		{"field assigned", "node", `var v struct{ n int }; func a() { (v).n = 1 }`, "package variable: v: assigned"},
		{"variable ranged", "node", `var v int; func a() { for v = range 3 { } }`, "package variable: v: assigned"},
		{"address taken", "node", `var v int; func a() *int { return &v }`, "package variable: v: address taken"},
		{"address taken by a method", "node", `import "bytes"; var v bytes.Buffer; func a() { v.Reset() }`,
			"package variable: v: address taken by Reset"},
		{"map cleared", "node", `var v = map[int]int{}; func a() { delete(v, 1) }`, "package variable: v: passed to delete"},
		{"variable of another package", "node", `import "os"; func a() { os.Args = nil }`, "package variable: Args: assigned"},
		{"shadowed variable", "node", `var v int; func a() int { v := 2; v++; return v }; var _ = v`, ""},
		{"table that is read", "node", `var v = []int{1, 2}; func a() int { return v[1] }`, ""},
		{"init", "node", `func init() {}`, "init: func init is not allowed"},
		{"sync", "gateway", `import "sync"; func a(m *sync.Mutex) { m.Lock() }`, "sync: sync.Mutex is not allowed"},
		{"wait group", "gateway", `import "sync"; func a(w *sync.WaitGroup) { w.Wait() }`, ""},
		{"atomic.Int64", "node", `import "sync/atomic"; func a(n *atomic.Int64) { n.Add(1) }`, ""},
		{"atomic.Bool", "node", `import "sync/atomic"; func a(b *atomic.Bool) { b.Store(true) }`, ""},
		{"another atomic", "node", `import "sync/atomic"; func a(n *atomic.Int32) { n.Add(1) }`,
			"sync: atomic.Int32 is not allowed"},
		{"atomic function", "node", `import "sync/atomic"; func a(n *int64) { atomic.AddInt64(n, 1) }`,
			"sync: atomic.AddInt64 is not allowed"},
		{"atomic.Int64 as package state", "node", `import "sync/atomic"; var n atomic.Int64; func a() { n.Add(1) }`,
			"package variable: n: address taken by Add"},
		{"clock in the core", "shard", `import "time"; func a() { time.Now() }`, "clock: shard is pure and must not use time.Now"},
		{"duration in the core", "shard", `import "time"; const a time.Duration = time.Second`, ""},
		{"randomness in the core", "shard", `import "math/rand"; func a() int { return rand.Int() }`,
			"import: shard must not import math/rand"},
		{"goroutine in the core", "shard", `func a() { go a() }`, "goroutine: shard is pure and must not start goroutines"},
		{"goroutine in the shell", "node", `func a() { go a() }`, ""},
		{"exported by a program", "node", `type T int`, "export: T is exported by a program"},
		{"clock in the shell", "node", `import "time"; const a = time.Second`, ""},
		{"sync in the core", "shard", `import "sync"; type t = sync.WaitGroup`, "import: shard must not import sync"},
		{"internal/proc imports nothing of ours", "internal/proc", `import _ "tandem/other"`,
			"import: internal/proc must not import tandem/other"},
		{"wire/peer imports no program", "wire/peer", `import _ "tandem/other"`,
			"import: wire/peer must not import tandem/other"},
		{"wire imports nothing of ours", "wire", `import _ "tandem/other"`, "import: wire must not import tandem/other"},
		{"bench/cluster imports only its row", "bench/cluster", `import _ "tandem/other"`,
			"import: bench/cluster must not import tandem/other"},
		{"node imports only its row", "node", `import _ "tandem/other"`,
			"import: node must not import tandem/other"},
		{"RocksDB outside of node/store", "node", `import _ "github.com/linxGnu/grocksdb"`,
			"import: node must not import github.com/linxGnu/grocksdb"},
		{"four values", "node", `func a() { x, y, z, u := 1, 2, 3, 4; println(x, y, z, u) }`,
			"parallel assignment: 4 values, max 2"},
		{"three values", "node", `func a() { x, y, z := 1, 2, 3; println(x, y, z) }`, "parallel assignment: 3 values, max 2"},
		{"four deep", "node", `func main() { a() }; func a() { b() }; func b() { c() }; func c() {}`,
			"depth: node.main → node.a → node.b → node.c"},
		{"three deep", "node", `func main() { a() }; func a() { b() }; func b() {}`, ""},
		{"deep in a literal", "node",
			`func main() { f := func() { a() }; f() }; func a() { b() }; func b() { c() }; func c() {}`,
			"depth: node.main → node.a → node.b → node.c"},
		{"a returned literal is a call", "node",
			`func main() { a() }; func a() { b()() }; func b() func() { return func() { c() } }; func c() {}`,
			"depth: node.main → node.a → node.b's literal → node.c"},
		{"a returned literal goes too deep", "node",
			`func main() { a() }; func a() func() { return func() { b() } }; func b() { c() }; func c() { d() }; func d() {}`, "depth: node.a's literal → node.b → node.c → node.d"},
		{"a handler literal", "node",
			`type h func(); func main() { a() }; func a() { b() }; func b() h { return h(func() { c() }) }; func c() {}`, ""},
		{"a literal in a table", "node",
			`func main() { a() }; func a() { b() }; func b() { x := []func(){func() { c() }}; x[0]() }; func c() {}`,
			"depth: node.main → node.a → node.b → node.b's literal → node.c"},
		{"a literal as a callback", "node",
			`func main() { a() }; func a() { b(func() { c() }) }; func b(f func()) { f() }; func c() { d() }; func d() {}`,
			"depth: node.main → node.a → node.b → node.c → node.d"},
		{"deferred", "node", `func main() { defer a() }; func a() { b() }; func b() { c() }; func c() {}`,
			"depth: node.main → node.a → node.b → node.c"},
		{"by a method", "node",
			`type t int; func (t) m() { b() }; func main() { a(1) }; func a(x t) { x.m() }; func b() {}`,
			"depth: node.main → node.a → node.m → node.b"},
		{"by an interface", "node",
			`type t int; func (t) m() { b() }; type i interface{ m() }; func main() { a(t(1)) }; func a(x i) { x.m() }; func b() {}`, "depth: node.main → node.a → node.m → node.b"},
		{"generic", "node", `func main() { a() }; func a() { b[int](1) }; func b[T any](T) { c() }; func c() {}`,
			"depth: node.main → node.a → node.b → node.c"},
		{"a goroutine starts a new count", "node",
			`func main() { a() }; func a() { b() }; func b() { go c() }; func c() { d() }; func d() {}`, ""},
		{"a goroutine goes too deep", "node",
			`func main() { go func() { a() }() }; func a() { b() }; func b() { c() }; func c() {}`,
			"depth: node.main's goroutine → node.a → node.b → node.c"},
		{"arguments of a goroutine", "node",
			`func main() { a() }; func a() { b() }; func b() { go c(d()) }; func c(int) {}; func d() int { return 1 }`,
			"depth: node.main → node.a → node.b → node.d"},
		{"a function variable is a call", "node",
			`func main() { a() }; func a() { b() }; func b() { f := c; f() }; func c() { d() }; func d() {}`, "depth: node.main → node.a → node.b → node.c → node.d"},
		{"a value goes too deep", "node",
			`var table = []func(){a}; func a() { b() }; func b() { c() }; func c() { d() }; func d() {}; func main() {}`, "depth: node.a → node.b → node.c → node.d"},
		{"shadowed function", "node",
			`func main() { a() }; func a() { b() }; func b() { c := func() {}; c() }; func c() { b() }`, ""},
		{"a goroutine that is awaited immediately is a call", "node", `func main() { a() }; func a() { c := make(chan int); go b(c); <-c }; func b(c chan int) { d(); c <- 1 }; func d() {}`,
			"depth: node.main → node.a → node.b → node.d"},
		{"its result is used", "node", `func main() { println(a()) }; func a() int { c := make(chan int); go b(c); return 1 + <-c }; func b(c chan int) { d(); c <- 1 }; func d() {}`,
			"depth: node.main → node.a → node.b → node.d"},
		{"inert statements between", "node", `func main() { a() }; func a() { c := make(chan int); go b(c); x := 1; x++; if y := <-c; y > x { } }; func b(c chan int) { d(); c <- 1 }; func d() {}`,
			"depth: node.main → node.a → node.b → node.d"},
		{"in a branch", "node", `func main() { a() }; func a() { c := make(chan int, 2); if cap(c) > 1 { go b(c) } else { c <- 0 }; <-c }; func b(c chan int) { d(); c <- 1 }; func d() {}`,
			"depth: node.main → node.a → node.b → node.d"},
		{"a literal that is awaited immediately", "node", `func main() { a() }; func a() { c := make(chan int); go func() { b(); close(c) }(); for range c { } }; func b() { d() }; func d() {}`,
			"depth: node.main → node.a → node.b → node.d"},
		{"a leaf that is waited for is counted", "node",
			"func main() { a() }; func a() { b() }; func b() { c := make(chan int, 1); go e(c); <-c }\nfunc e(c chan int) { c <- 1 }",
			"depth: node.main → node.a → node.b → node.e"},
		{"two at the same time", "node",
			`func main() { a() }; func a() { c, e := make(chan int), make(chan int); go b(c); go b(e); <-c; <-e }; func b(c chan int) { d(); c <- 1 }; func d() {}`, ""},
		{"two at the same time, to one channel", "node",
			`func main() { a() }; func a() { c := make(chan int); go b(c); go b(c); <-c; <-c }; func b(c chan int) { d(); c <- 1 }; func d() {}`, ""},
		{"something else meanwhile", "node",
			`func main() { a() }; func a() { c := make(chan int); go b(c); d(); <-c }; func b(c chan int) { d(); c <- 1 }; func d() {}`, ""},
		{"a select with another case", "node",
			`func main() { a() }; func a() { c := make(chan int); go b(c); select { case <-c: case <-make(chan int): } }; func b(c chan int) { d(); c <- 1 }; func d() {}`, ""},
		{"another channel", "node",
			`func main() { a() }; func a() { c, e := make(chan int), make(chan int, 2); e <- 1; go b(c); <-e }; func b(c chan int) { d(); c <- 1 }; func d() {}`, ""},
		{"recursion", "node", `func main() { a() }; func a() { b() }; func b() { a() }`,
			"recursion: node.a → node.b → node.a"},
		{"an inlined leaf", "node", "func main() { a() }; func a() { b() }; func b() { c() }\nfunc c() {}", ""},
		{"inlined, but no leaf", "node", "func main() { a() }; func a() { b() }; func d() {}\nfunc b() { d() }",
			"depth: node.main → node.a → node.b → node.d"},
		{"an inlined leaf, called by an interface", "node",
			"type i interface{ m() }; type t int; func main() { a() }; func a() { b(t(1)) }; func b(x i) { x.m() }\nfunc (t) m() {}", "depth: node.main → node.a → node.b → node.m"},
		{"four nested", "node", `func a(x int) int { return x }; var v = 0; func b() int { return a(a(a(a(v)))) }`,
			"nesting: 4 nested calls, max 3"},
		{"three nested, conversions", "node",
			`func a(x int) int { return x }; func b(s []int) int { return a(int(a(len(append(s, a(1)))))) }`, ""},
		{"nested by chaining", "node",
			`type t int; func (x t) m() t { return x }; func b(x t) t { return x.m().m().m().m() }`,
			"nesting: 4 nested calls, max 3"},

		{"package without a row", "node/new", ``, "import: node/new has no row in bench/lint/imports_*_test.go"},
		{"atomic.Pointer", "node", `import "sync/atomic"; func a(p *atomic.Pointer[int]) { p.Store(p.Load()) }`, ""},
		{"atomic.Pointer in the core", "shard", `import "sync/atomic"; type t = atomic.Pointer[int]`,
			"import: shard must not import sync/atomic"},
		{"atomic.Pointer as package state", "node", `import "sync/atomic"; var p atomic.Pointer[int]; func a() { p.Store(nil) }`,
			"package variable: p: address taken by Store"},
		{"RocksDB in node/store", "node/store", `import _ "github.com/linxGnu/grocksdb"`, ""},

		{"pair", "node", `func a() { x, y := 1, 2; println(x, y) }`, ""},
		{"rotation", "node", `func a(x, y, z int) { x, y, z = y, z, x }`, ""},
		{"three results", "node", `func a() (x, y, z int) { return }; func b() { x, y, z := a(); println(x, y, z) }`, ""},
		{"three loop variables", "node", `func a() { for x, y, z := 1, 2, 3; x < y+z; x++ { } }`, ""},
		{"three declared values", "node", `var x, y, z = 1, 2, 3`, "parallel assignment: 3 values, max 2"},
		{"declaration in a header", "node", `func a(m map[int]int) { if v, ok := m[1]; ok { println(v) } }`, ""},
		{"error assigned in a header", "node", `import "os"; func a() (err error) { if _, err = os.Getwd(); err != nil { }; return }`, ""},
		{"value assigned in a header", "node", `import "os"; func a() (s string, err error) { if s, err = os.Getwd(); err != nil { }; return }`, header},
		{"field assigned in a header", "node", `func a(x struct{ b bool }) { if x.b = true; x.b { } }`, header},
		{"call in a header", "node", `func a(b bool) { if println(); b { } }`, header},
		{"increment in a switch header", "node", `func a(n int) { switch n++; n { } }`, header},

		{"stage table", "node", `var t = [...]func(){a}; func main() { for _, f := range t { f() } }; func a() {}`, stageTable},
		{"stage table with a counter", "node", `var t = []func(){a}; func main() { for i := 0; i < len(t); i++ { t[i]() } }; func a() {}`, stageTable},
		{"stage table hides no depth", "node",
			`var t = [...]func(){a}; func main() { run(t[:]) }; func run(s []func()) { for _, f := range s { f() } }; func a() { b() }; func b() {}`,
			"depth: node.main → node.run → node.a → node.b\n" + stageTable},
		{"wrapped function", "node",
			`func main() { a() }; func a() { wrap(b) }; func wrap(h func()) func() { return func() { h() } }; func b() { c() }; func c() { d() }; func d() {}`,
			"depth: node.wrap's literal → node.b → node.c → node.d"},
		{"callback", "node", `func main() { run(a) }; func run(f func()) { f() }; func a() { b() }; func b() {}`,
			"depth: node.main → node.run → node.a → node.b"},
		{"callback passed on", "node", `func main() { a(c) }; func a(f func()) { b(f) }; func b(f func()) { f() }; func c() {}`,
			"depth: node.main → node.a → node.b → node.c"},
		{"callbacks of different callers", "node",
			`func main() { run(b); a() }; func a() { run(func() {}) }; func run(f func()) { f() }; func b() {}`, ""},
		{"callback of a goroutine", "node", `func main() { go run(a) }; func run(f func()) { f() }; func a() { b() }; func b() { c() }; func c() {}`,
			"depth: node.run → node.a → node.b → node.c"},
		{"callback of a library", "node",
			`import "bytes"; func main() { a() }; func a() { bytes.IndexFunc(nil, b) }; func b(rune) bool { c(); return true }; func c() {}`,
			"depth: node.main → node.a → node.b → node.c"},
		{"timer", "node", `import "time"; func main() { a() }; func a() { time.AfterFunc(1, b) }; func b() { c() }; func c() {}`, ""},
		{"Step starts a new count", "shard", `func a() { b() }; func b() { Step() }; func Step() { c() }; func c() { d() }; func d() {}`, ""},
		{"Step goes too deep", "shard", `func a() { Step() }; func Step() { b() }; func b() { c() }; func c() { d() }; func d() {}`,
			"depth: shard.Step → shard.b → shard.c → shard.d"},
	}

	l := snippetLoader(t)
	l.typeCheck(t, "other", l.parse(t, "other.go", "package other"))
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			clause := "package main\n"
			if c.pkg == "shard" {
				clause = "package shard\n"
			}
			p := l.typeCheck(t, c.pkg, l.parse(t, "snippet.go", clause+c.source))
			p.inlined = map[string]bool{"snippet.go:3": true} // a function on a snippet's second line counts as inlined

			var got []string
			for _, f := range checkCode([]sourcePackage{p}, snippetCalls) {
				got = append(got, f.rule+": "+f.message)
			}
			if strings.Join(got, "\n") != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestStartUpCodeIsCountedPerPackage(t *testing.T) {
	l := snippetLoader(t)
	lower := l.typeCheck(t, "other", l.parse(t, "other.go", "package other; func A() { b() }; func b() { c() }; func c() {}"))

	for _, c := range []struct {
		pkg, source string
		want        int
	}{
		{"node", `func main() { a() }; func a() { other.A() }`, 0},
		{"node", `var _ = command; func command(args []string) { other.A() }`, 0},
		{"node", `type command struct{}; func (command) Run() { a() }; func a() { other.A() }`, 0},
		{"node", `func main() { go serve() }; func serve() { other.A() }`, 1},
		{"node", `func main() { a(); go a() }; func a() { other.A() }`, 1},
		{"node", `var _ = handle; func handle(n int, args []string) { other.A() }`, 1},
		{"node/migrate", `func main() { go work() }; func work() { other.A() }`, 0},
		{"bench/cluster", `func main() { go func() { other.A() }() }`, 0},
	} {
		p := l.typeCheck(t, c.pkg, l.parse(t, "snippet.go", `package main; import "tandem/other"; `+c.source))
		if got := checkDepth(buildCallGraph([]sourcePackage{lower, p}), snippetCalls); len(got) != c.want {
			t.Errorf("%s: got %v, want %d findings", c.source, got, c.want)
		}
	}
}

func TestDialingStartsANewCount(t *testing.T) {
	for name, want := range map[string]int{"Dial": 0, "Send": 1} {
		l := newLoader(nil)
		lower := l.typeCheck(t, "wire/peer", l.parse(t, "wire/peer/a.go",
			"package peer; func "+name+"() { b() }; func b() { c() }; func c() {}"))
		upper := l.typeCheck(t, "node", l.parse(t, "node/a.go",
			`package main; import "tandem/wire/peer"; func link() { peer.`+name+`() }`))

		if got := checkDepth(buildCallGraph([]sourcePackage{lower, upper}), snippetCalls); len(got) != want {
			t.Errorf("%s: got %v, want %d findings", name, got, want)
		}
	}
}

func TestServingCodeIsCountedAcrossPackages(t *testing.T) {
	l := newLoader(nil)
	lower := l.typeCheck(t, "shard", l.parse(t, "shard/a.go", `package shard; func Deep() { inner() }; func inner() {}`))
	upper := l.typeCheck(t, "node", l.parse(t, "node/a.go",
		`package main; import "tandem/shard"; func serve() { a() }; func a() { shard.Deep() }`))

	got := checkCode([]sourcePackage{lower, upper}, snippetCalls)
	if len(got) != 1 || got[0].String() != "shard/a.go:1: depth: node.serve → node.a → shard.Deep → shard.inner" {
		t.Fatalf("got %v, want one finding for the chain from node.serve to shard.inner", got)
	}

	for prefixes, want := range map[string]bool{"": true, "shard": true, "./node": true, "node/.": true,
		"wire,node": true, "node/store": false, "gateway": false} {
		if got[0].matches(prefixes) != want {
			t.Errorf("matches(%q) = %v, want %v", prefixes, !want, want)
		}
	}
}

func TestUnusedRowsAreFound(t *testing.T) {
	got := checkUnusedRows([]sourcePackage{{name: "wire"}})
	reported := func(name string) bool {
		return slices.ContainsFunc(got, func(f finding) bool { return strings.HasPrefix(f.message, name+" ") })
	}
	if reported("wire") || !reported("shard") {
		t.Errorf("got %v, want every row except wire", got)
	}
}

func TestStatementsOnOneLineAreFound(t *testing.T) {
	for source, want := range map[string]int{
		"func a() { println(); println() }":      1,
		"func a() { println()\nprintln() }":      0,
		"func a() { for i := 0; i < 1; i++ {} }": 0,
	} {
		l := newLoader(nil)
		p := l.typeCheck(t, "node", l.parse(t, "snippet.go", "package main\n"+source))
		if got := checkStatementsPerLine(p); len(got) != want {
			t.Errorf("%q: got %v, want %d findings", source, got, want)
		}
	}
}

func TestLongLinesAreFound(t *testing.T) {
	for source, want := range map[string]int{
		"var v int // " + strings.Repeat("x", 108) + "\n":                               1,
		"var v int // " + strings.Repeat("x", 107) + "\n":                               0,
		"var v int // " + strings.Repeat("→", 107):                                      0,
		"// " + strings.Repeat("x", 118) + "\nvar v int\n":                              1,
		`var v = "` + strings.Repeat("x", 38) + `" // ` + strings.Repeat("x", 80):       0,
		`var v = "` + strings.Repeat("x", 37) + `" // ` + strings.Repeat("x", 80):       1,
		"var v = `\n" + strings.Repeat("x", 121) + "\n`\n":                              0,
		"func a() {\n\tprintln()\n} // " + strings.Repeat("x", 120) + "\n\nvar v int\n": 1,
	} {
		l := newLoader(nil)
		file := l.parse(t, "snippet.go", "package main\n"+source)
		if got := checkLineLength(sourcePackage{fset: l.fset, files: []*ast.File{file}}); len(got) != want {
			t.Errorf("%.40q: got %v, want %d findings", source, got, want)
		}
	}
}

func TestAnEntryPointMayHaveThreeNestedCalls(t *testing.T) {
	const chain = `package main; func main() { a() }; func a() { b() }; func b() { c() }; `
	for rest, want := range map[string]int{`func c() {}`: 0, `func c() { d() }; func d() {}`: 1} {
		l := newLoader(nil)
		p := l.typeCheck(t, "node", l.parse(t, "node/a.go", chain+rest))
		if got := checkDepth(buildCallGraph([]sourcePackage{p}), maxCalls); len(got) != want {
			t.Errorf("%s: got %v, want %d findings", rest, got, want)
		}
	}
}
