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

	"tandem/gateway/gatewaytest/fake"
	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire"
)

// virtualRig is a router with fake nodes, running in virtual time.
type virtualRig struct {
	t      testing.TB
	router *Router
	store  *fake.Store
	nodes  []*fake.Node
}

// newVirtualRig starts a rig in a synctest bubble. Pipes replace the network, so that a slow machine causes no link
// timeouts. Attempts still use the boot-time clock, which is not virtual. All goroutines end with the test.
func newVirtualRig(t *testing.T, deadline, try, silence time.Duration) *virtualRig {
	t.Helper()
	layout := shard.Layout{Nodes: 3, Shards: 24}
	r := &virtualRig{t: t, store: fake.NewStore(layout)}
	w := &Router{Config: Config{Deadline: deadline, Try: try, Links: 2}, Layout: layout,
		viewReports: make(chan viewReport),
		outages:     make(chan outage), gate: gateWith(0), metrics: NoMetrics(),
		log: slog.New(slog.DiscardHandler)}
	nodes := make([]Node, layout.Nodes)
	w.Views = NewViews(ViewSet{Views: slices.Clone(r.store.Views), Cluster: [16]byte{1}, Nodes: nodes,
		Changed: make(chan struct{})})
	r.router = w
	quit, ended, over := make(chan struct{}), make(chan struct{}), make(chan struct{})
	for i := range layout.Nodes {
		r.nodes = append(r.nodes, &fake.Node{Name: "db-" + strconv.Itoa(i), Store: r.store, Incarnation: [16]byte{1}})
		nodes[i].Name = r.nodes[i].Name
		for range w.Config.Links {
			link := newLink(r.nodes[i].Name, silence/silenceTicks, w.viewReports)
			nodes[i].Links = append(nodes[i].Links, link)
		}
	}
	for i, node := range nodes {
		for _, link := range node.Links {
			go func() {
				down := downtime{since: time.Now(), pause: minRedialPause, err: errNotSent}
				for !host.IsClosed(quit) {
					down = r.serveOnce(i, link, down)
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

// serveOnce does what one iteration of runLink does, but over a pipe and for a cluster that is already chosen.
func (r *virtualRig) serveOnce(node int, link *Link, down downtime) downtime {
	var s session
	dialed := make(chan error, 1)
	go func() {
		var err error
		s, err = dialPipe(r.nodes[node])
		dialed <- err
	}()
	err := rejectUntil(link, down.err, dialed, nil)

	var lifetime time.Duration
	if err == nil {
		connected := time.Now()
		s.views = r.router.Views.Load()
		err = serveLink(r.router, link, s)
		s.conn.Close()

		down.since = time.Now()
		lifetime = down.since.Sub(connected)
	}
	return awaitRedial(r.router, link, down, err, lifetime)
}

// dialPipe connects to a node over a pipe and performs the handshake.
func dialPipe(n *fake.Node) (session, error) {
	ours, theirs := net.Pipe()
	n.Mutex.Lock()
	if n.Gone {
		n.Mutex.Unlock()
		return session{}, errors.New("connection refused")
	}
	n.Open = append(n.Open, theirs)
	n.Mutex.Unlock()
	go n.Serve(theirs)

	s := session{conn: ours, in: bufio.NewReader(ours), codec: wire.NewCodec(), incarnation: n.Incarnation}
	hello := &wire.Message{Kind: wire.Hello, ID: 1, Greeting: fake.Greeting("gateway")}
	var welcome wire.Message
	var body []byte

	_ = ours.SetDeadline(time.Now().Add(defaultDialTimeout))
	_, err := ours.Write(s.codec.AppendFrame(nil, hello))
	if err == nil {
		body, err = wire.ReadFrame(s.in, nil)
	}
	if err == nil {
		err = s.codec.Decode(&welcome, body)
	}
	if err != nil {
		ours.Close()
		return session{}, err
	}

	_ = ours.SetDeadline(time.Time{})
	s.clockOffset = welcome.Clock - host.Clock()
	return s, nil
}

// mergeVirtual stands in for mergeReports until the channel over is closed. The channel of reports is never closed,
// because readLink may outlive serveLink and still be about to send.
func (r *virtualRig) mergeVirtual(over <-chan struct{}) {
	for {
		var report viewReport
		select {
		case report = <-r.router.viewReports:
		case <-over:
			return
		}

		set := CurrentViews(r.router.Views)
		views, changed, err := mergeViews(r.router.Layout, &set, report.views)
		if err != nil {
			r.t.Error(err)
		}
		if len(changed) > 0 {
			set.Views = views
			publishViews(r.router, set)
		}
	}
}

// When a leader fails, its backup takes over and responds to the same request id, whether or not the gateway receives
// the new views.
func TestFailover(t *testing.T) {
	for _, how := range []string{"deaf", "silent", "broken", "gone"} {
		for _, notified := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, notified %v", how, notified), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { testFailover(t, how, notified) })
			})
		}
	}
}

func testFailover(t *testing.T, how string, notified bool) {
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
	leader.SetHook(func(*wire.Message) (fake.Action, *wire.Message) {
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
	var attempts atomic.Int64
	backup.SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
		switch attempts.Add(1) {
		case 1:
			return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.NotLeader, Text: "not yet"}
		case 2:
			return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.Unavailable, Text: "almost"}
		case 3:
			r.store.SetViews(fake.Without(2))
			if notified {
				go backup.SendViews(r.store.Current())
			}
		}
		return fake.Respond, nil
	})
	w := NextWave(nil, 1)
	w.Operations[0].Message = wire.Message{Kind: wire.Write, Shard: uint64(s), Request: shard.RequestID{1}, Op: shard.Create,
		Record: shard.Record{ID: id, Name: "n", Email: "e", Group: 1}}
	if got := Do(r.router, w, host.Clock())[0].Outcome; got.Err != nil || got.Message.Result != shard.Created {
		t.Fatalf("got %+v, %v; want the result Created", got.Message, got.Err)
	}
	toLeader, all := writeIDs(leader), append(writeIDs(leader), writeIDs(backup)...)
	if len(toLeader) == 0 || len(writeIDs(backup)) < 3 || len(slices.Compact(all)) != 1 {
		t.Errorf("got request ids %x at the leader and %x at both replicas; want one id, sent to the leader and at least 3 times to the backup",
			toLeader, all)
	}
}
