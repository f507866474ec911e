package sim

import (
	"bytes"
	"container/heap"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/replica"
	"tandem/shard/views"
)

var update = flag.Bool("update", false, "rewrite the golden traces instead of comparing against them")

// constantSource is a random source that always returns the same number: every delay is half its maximum, and nothing
// with a probability of 50% or less happens. The number's low bits are not zero, or rand would reject it and draw again
// forever.
type constantSource struct{}

func (constantSource) Uint64() uint64 { return 0x8000_1357_9bdf_0246 }

// scene is one step of a script: a text for the reader, an action, and the strings that a trace line must contain for
// the scene to end.
type scene struct {
	text   string
	action func(*goldenTrace)
	until  []string
	brief  bool // print only the view service's proposals and new states
	mute   bool // print nothing
}

// goldenTrace is a simulator run without randomness, rendered as readable text: each event that a state machine
// receives, and the resulting effects.
type goldenTrace struct {
	w         *simWorld
	words     traceWords
	out       bytes.Buffer
	began     int64           // the virtual time shown as 0
	last      string          // the last event's line, even if it was not printed
	writtenAt int64           // when the last line was printed
	seen      map[string]bool // routine lines already printed
	omitted   int             // lines omitted since the last printed one
	brief     bool
	mute      bool
}

// newGoldenTrace makes a cluster of three nodes and one shard.
func newGoldenTrace(t *testing.T) *goldenTrace {
	t.Helper()
	words, err := readWords()
	if err != nil {
		t.Fatal(err)
	}
	w := &simWorld{rng: rand.New(constantSource{}), times: rand.New(constantSource{}), only: -1,
		options: static,
		epochs:  map[[2]uint64]shard.View{}, states: map[uint64]string{},
		written: map[[3]uint64]shard.Entry{}, counters: map[string]int{},
		versions: map[string]shard.Position{},
		plan: plan{layout: shard.Layout{Nodes: 3, Shards: 1}, gateways: 1, slow: []int64{ms, ms, ms}, late: ms,
			stuck: ms, read: ms / 5, tables: 100_000 * ms, budget: latencyBudget, single: true}}
	w.open()
	w.clocks = rand.New(constantSource{})
	return &goldenTrace{w: w, words: words, seen: map[string]bool{}}
}

// maxLineWidth is the maximum width of a trace line, in columns. A single event or effect is never split, so it may be
// wider.
const maxLineWidth = 132

// line prints a trace line. If it is too long, each effect goes on its own line.
func (g *goldenTrace) line(node, part, text string, effects ...string) {
	g.last = fmt.Sprintf("%-5s %-15s %s", node, part, strings.Join(append([]string{text}, effects...), " → "))
	if g.mute {
		return
	}
	if g.omitted > 0 && g.w.now-g.writtenAt > 20*ms {
		fmt.Fprintf(&g.out, "%8s %-21s %s\n", "…", "", count(g.omitted, "line")+" left out")
	}
	g.omitted, g.writtenAt = 0, g.w.now
	fmt.Fprintf(&g.out, "%8s ", g.time(g.w.now))
	if len([]rune(g.last)) <= maxLineWidth-9 {
		fmt.Fprintln(&g.out, g.last)
		return
	}
	fmt.Fprintf(&g.out, "%-5s %-15s %s\n", node, part, text)
	for _, fx := range effects {
		fmt.Fprintf(&g.out, "%30s → %s\n", "", fx)
	}
}

// routine prints a line unless the same one, apart from its times, was printed before.
func (g *goldenTrace) routine(node, part, text string, effects ...string) {
	key := times.ReplaceAllString(fmt.Sprint(node, part, text, effects), "")
	if g.seen[key] && !g.mute {
		g.omitted++
		return
	}
	g.seen[key] = !g.mute || g.seen[key]
	g.line(node, part, text, effects...)
}

func (g *goldenTrace) time(virtual int64) string {
	return fmt.Sprintf("%.1f", float64(virtual-g.began)/float64(ms))
}

var times = regexp.MustCompile(`[0-9-]+\.[0-9]\b`)

// observe prints a step of a state machine, unless it is routine and adds nothing new.
func (g *goldenTrace) observe(n *simNode, part string, event, effects any) {
	clock := func(at int64) string { return g.time(n.clock.momentOf(at)) + " ms" }
	parts := []string{}
	for list, i := reflect.ValueOf(effects), 0; i < list.Len(); i++ {
		fx := list.Index(i).Interface()
		text := g.words.describe(fx, clock)
		r, ofReplica := fx.(replica.Effect)
		v, ofViews := fx.(views.Effect)
		if ofReplica && r.Kind == replica.SetAlarm || strings.Contains(text, "MsgHeartbeat") ||
			ofViews && g.brief && v.Kind != views.StateChanged {
			continue
		}
		parts = append(parts, text)
	}
	node, text := fmt.Sprint("db-", n.number), g.words.describe(event, clock)
	routine, quiet := false, false // a routine line is printed only once; a quiet one only if it has effects
	switch e := event.(type) {
	case *replica.Event:
		routine, quiet = e.Kind <= replica.PageAsked || e.Kind == replica.LeaseCame, e.Kind == replica.Ticked
	case *lease.Event:
		routine, quiet = e.Kind <= lease.PongReceived, e.Kind == lease.Ticked || e.Kind == lease.ViewsLearnt
	case *views.Event:
		quiet = g.brief && e.Kind != views.ProposalAsked || e.Kind == views.Ticked ||
			strings.Contains(text, "MsgHeartbeat")
	}
	switch {
	case quiet && len(parts) == 0:
		g.omitted++
	case routine:
		g.routine(node, part, text, parts...)
	default:
		g.line(node, part, text, parts...)
	}
}

// Write implements io.Writer for the simulator's debug trace. It copies only the gateway's attempts to the golden
// trace.
func (g *goldenTrace) Write(text []byte) (int, error) {
	var gate, attempt, request, kind, node int
	if n, _ := fmt.Sscanf(string(text[10:]), "gateway %d: attempt %d of request %x (kind %d) at node %d", &gate, &attempt,
		&request, &kind, &node); n == 5 {
		g.routine("", "gateway", fmt.Sprintf("request %d goes to db-%d", request, node))
	}
	return len(text), nil
}

// request sends a client request, and prints the response when it arrives. An op of 0 is a get.
func (g *goldenTrace) request(op shard.Op, id string) {
	w := g.w
	change := shard.Change{Request: shard.RequestID{0, 0, byte(len(w.ops) + 1)}, Op: op, ID: id, Name: id,
		Fields: shard.HasName}
	asked := g.words.describeValue(reflect.ValueOf(change))
	o := &simOp{kind: opWrite, invoked: w.now, floor: w.acked[0], change: change}
	if op == 0 {
		o.kind, asked = opGet, "get "+id
	}
	g.line("", "client", fmt.Sprintf("asks: %s (request %d)", asked, change.Request[2]))
	w.ops = append(w.ops, o)
	w.attempt(o, w.gateways[0], w.gateways[0].views[0].Leader)
	var poll func()
	poll = func() {
		if o.respondedAt == 0 {
			w.after(ms/10, poll)
			return
		}
		g.line("", "client", fmt.Sprintf("is answered (request %d), %s ms after it asked: %s", change.Request[2],
			g.time(g.began+w.now-o.invoked), g.words.describeValue(reflect.ValueOf(o.reply))))
	}
	poll()
}

// kill kills a node's process and restarts it after down.
func (g *goldenTrace) kill(node int, down int64) {
	g.line(fmt.Sprint("db-", node), "process", "is killed")
	g.w.after(down, func() { g.line(fmt.Sprint("db-", node), "process", "starts again") })
	g.w.kill(g.w.nodes[node], down)
}

// play runs a script and returns the trace, which begins once the cluster is up and the preferred leader leads.
func (g *goldenTrace) play(t *testing.T, script []scene) []byte {
	t.Helper()
	w := g.w
	w.until(3000 * ms)
	g.began, w.trace, w.observer = w.now, g, g.observe
	for _, s := range script {
		for _, text := range strings.Split(strings.TrimSpace(s.text), "\n") {
			fmt.Fprintln(&g.out, strings.TrimSpace("# "+strings.TrimSpace(text)))
		}
		g.brief, g.mute, g.last = s.brief, s.mute, ""
		if s.action != nil {
			s.action(g)
		}
		for end := w.now + 3000*ms; !hasAll(g.last, s.until); {
			if w.failure != "" || w.now > end {
				t.Fatalf("the scene did not end: want a trace line containing %q; simulator failure: %q; trace so far:\n%s", s.until, w.failure, g.out.Bytes())
			}
			next := heap.Pop(&w.queue).(*task)
			w.now = next.at
			next.run()
		}
		if s.mute {
			g.omitted, g.writtenAt = 0, w.now
		}
		fmt.Fprintln(&g.out)
	}
	if w.failure != "" {
		t.Fatal(w.failure)
	}
	return bytes.TrimSuffix(g.out.Bytes(), []byte("\n"))
}

func hasAll(line string, parts []string) bool {
	for _, p := range parts {
		if !strings.Contains(line, p) {
			return false
		}
	}
	return true
}

func TestTraces(t *testing.T) {
	for name, script := range goldenScripts {
		t.Run(name, func(t *testing.T) {
			got := newGoldenTrace(t).play(t, script)
			file := filepath.Join("testdata", "traces", name+".txt")
			if *update {
				if err := os.WriteFile(file, got, 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			want, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if !bytes.Equal(got, want) {
				t.Errorf("the trace differs from %s (run with -update to rewrite the file); got:\n%s", file, got)
			}
		})
	}
}
