package router

import (
	"bufio"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tandem/gateway/admission"
	"tandem/gateway/api"
	"tandem/gateway/fake"
	"tandem/gateway/metrics"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/proc"
)

// virtualRig is a router before fake nodes.
type virtualRig struct {
	t      testing.TB
	router *Router
	store  *fake.Store
	nodes  []*fake.Node
}

// newVirtualRig starts one within a bubble of virtual time (testing/synctest): pipes take the place of the
// network, so that nothing is silent or late because this machine is slow. The tries of a request still go by the
// boot-time clock, which is not virtual. All loops end with the test.
func newVirtualRig(t *testing.T, deadline, try, silence time.Duration) *virtualRig {
	t.Helper()
	layout := shard.Layout{Nodes: 3, Shards: 24}
	r, m := &virtualRig{t: t, store: fake.NewStore(layout)}, metrics.New()
	w := &Router{Config: Config{Deadline: deadline, Try: try, Links: 2}, Layout: layout,
		Views: make(chan ViewSet, 1), Links: make([][]*Link, layout.Nodes), viewReports: make(chan viewReport),
		outages: make(chan outage), gate: admission.NewGate(admission.Config{Nodes: layout.Nodes, Deadline: deadline}, m), metrics: m,
		log: slog.New(slog.DiscardHandler)}
	w.Views <- ViewSet{Views: slices.Clone(r.store.Views), Cluster: [16]byte{1}, Changed: make(chan struct{})}
	r.router = w
	quit, ended, over := make(chan struct{}), make(chan struct{}), make(chan struct{})
	for i := range layout.Nodes {
		r.nodes = append(r.nodes, &fake.Node{Name: "db-" + strconv.Itoa(i), Store: r.store, Incarnation: [16]byte{1}})
		w.Members = append(w.Members, proc.Member{Name: r.nodes[i].Name})
		for range w.Config.Links {
			link := &Link{r.nodes[i].Name, silence / silenceTicks, make(chan request, linkQueue),
				make(chan chan<- api.NodeHealth), make(chan struct{}, 1), w.viewReports}
			w.Links[i] = append(w.Links[i], link)
		}
	}
	for i, links := range w.Links {
		for _, link := range links {
			k := linkRound{router: w, gate: w.gate, node: i, link: link, pause: minRedialPause, since: time.Now(),
				up: w.metrics.LinksUp.WithLabelValues(link.Name), reason: errNotSent}
			go func() {
				for !isClosed(quit) {
					for _, stage := range []func(linkRound) linkRound{r.openPipe, serveLink, endSession} {
						k = stage(k)
					}
				}
				ended <- struct{}{}
			}()
		}
	}
	go r.mergeVirtual(over)
	go func() {
		for range w.outages {
		}
	}()
	t.Cleanup(func() {
		close(quit)
		for _, n := range r.nodes {
			n.Stop()
		}
		for range layout.Nodes * w.Config.Links {
			<-ended
		}
		close(w.outages)
		close(over)
	})
	for i := range r.nodes {
		awaitLinks(t, w, i, true)
	}
	return r
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// openPipe is openSession by a pipe, for a cluster that is known.
func (r *virtualRig) openPipe(k linkRound) linkRound {
	dialled := make(chan session, 1)
	go func() { dialled <- greet(r.nodes[k.node]) }()
	k.session = rejectUntil(k.link, k.reason, dialled, nil)
	if k.began = (time.Time{}); k.session.err == nil {
		k.session.views, k.session.set = k.router.Views, CurrentViews(k.router.Views)
		k.began = time.Now()
		k.up.Inc()
	}
	return k
}

// greet returns a session with a node, by a pipe.
func greet(n *fake.Node) session {
	ours, theirs := net.Pipe()
	n.Mutex.Lock()
	if n.Gone {
		n.Mutex.Unlock()
		return session{err: errors.New("connection refused")}
	}
	n.Open = append(n.Open, theirs)
	n.Mutex.Unlock()
	go n.Serve(theirs)
	s := session{raw: ours, in: bufio.NewReader(ours), codec: wire.NewCodec(), incarnation: n.Incarnation}
	_ = ours.SetDeadline(time.Now().Add(dialTimeout))
	_, s.err = ours.Write(s.codec.AppendFrame(nil, &wire.Message{Kind: wire.Hello, ID: 1,
		Greeting: fake.Greeting("gateway")}))
	m, body := &wire.Message{}, []byte(nil)
	if s.err == nil {
		body, s.err = wire.ReadFrame(s.in, nil)
	}
	if s.err == nil {
		s.err = s.codec.Decode(m, body)
	}
	_ = ours.SetDeadline(time.Time{})
	s.offset = m.Clock - proc.Clock()
	if s.err != nil {
		ours.Close()
	}
	return s
}

// mergeVirtual is mergeReports for a cluster that is known, until it is over. The reports' channel is never closed: a
// connection's reader may outlive its loop, and still be about to send.
func (r *virtualRig) mergeVirtual(over <-chan struct{}) {
	for {
		report := viewReport{}
		select {
		case report = <-r.router.viewReports:
		case <-over:
			return
		}
		old := <-r.router.Views
		set := old
		views, changed, err := mergeViews(r.router.Layout, old.Views, report.views)
		if err != nil {
			r.t.Error(err)
		}
		if len(changed) > 0 {
			set.Views, set.Changed = views, make(chan struct{})
		}
		if r.router.Views <- set; len(changed) > 0 {
			close(old.Changed)
		}
	}
}

// TestALeaderThatFallsSilent: its backup answers the same request once it has taken over, be the leader cut off, broken
// or gone, and be the gateway told or not.
func TestALeaderThatFallsSilent(t *testing.T) {
	for _, how := range []string{"deaf", "silent", "broken", "gone"} {
		for _, isTold := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, told %v", how, isTold), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { testSilentLeader(t, how, isTold) })
			})
		}
	}
}

func testSilentLeader(t *testing.T, how string, isTold bool) {
	r := newVirtualRig(t, ample, 10*time.Millisecond, 80*time.Millisecond)
	s := slices.IndexFunc(r.store.Views, func(v shard.View) bool { return v.Leader == 2 })
	leader, backup := r.nodes[2], r.nodes[r.store.Views[s].Backup]
	id := "v0"
	for i := 1; ; i++ {
		if at, _ := shard.ShardOf(r.store.Layout, id); at == s {
			break
		}
		id = "v" + strconv.Itoa(i)
	}
	leader.SetHook(func(*wire.Message) (fake.Verdict, *wire.Message) {
		switch how {
		case "deaf":
			leader.SetDeaf(true)
		case "broken":
			return fake.HangUp, nil
		case "gone":
			leader.Leave()
			return fake.HangUp, nil
		}
		return fake.Silent, nil
	})
	var refused atomic.Int64
	backup.SetHook(func(m *wire.Message) (fake.Verdict, *wire.Message) {
		switch refused.Add(1) {
		case 1:
			return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.NotLeader, Text: "not yet"}
		case 2:
			return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.Unavailable, Text: "almost"}
		case 3:
			r.store.SetViews(fake.Without(2))
			if isTold {
				go backup.SendViews(r.store.Current())
			}
		}
		return fake.Respond, nil
	})
	w := NextWave(nil, 1)
	w.Operations[0].Message = wire.Message{Kind: wire.Write, Shard: uint64(s), Request: wire.RequestID{1}, Op: wire.Create,
		Record: wire.Record{ID: id, Name: "n", Email: "e", Group: 1}}
	if got := Do(r.router, w, proc.Clock())[0].Outcome; got.Err != nil || got.Message.Result != wire.Created {
		t.Fatalf("%+v, %v", got.Message, got.Err)
	}
	asked, all := requestsOf(leader), append(requestsOf(leader), requestsOf(backup)...)
	if len(asked) == 0 || len(requestsOf(backup)) < 3 || len(slices.Compact(all)) != 1 {
		t.Errorf("the leader was sent %x, of all writes %x", asked, all)
	}
}
