package e2e

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"tandem/bench/workload"
)

// record holds the states that one of a writer's users may be in. An acknowledged write leaves one state. A write with
// an unknown outcome leaves two, and the writer does not touch that user again.
type record struct {
	id    string
	maybe []workload.User // an empty ID means that the user does not exist
}

// writer writes its own set of users until it is stopped, and records what was acknowledged.
type writer struct {
	cluster *testCluster
	name    int
	records []record
	wrong   []string // responses that contradict an acknowledged write
}

// writeLoad is a group of running writers.
type writeLoad struct {
	writers []*writer
	stop    chan struct{}
	ended   chan struct{}
	acks    *atomic.Int64
	misses  *atomic.Int64
}

// startLoad starts the writers. round keeps their user ids distinct from those of other loads.
func startLoad(c *testCluster, round, writers int) *writeLoad {
	l := &writeLoad{nil, make(chan struct{}), make(chan struct{}, writers), &atomic.Int64{}, &atomic.Int64{}}
	for i := range writers {
		w := &writer{cluster: c, name: round*100 + i}
		l.writers = append(l.writers, w)
		go func() {
			defer func() { l.ended <- struct{}{} }()
			random := rand.New(rand.NewPCG(uint64(w.name), 1))
			for {
				select {
				case <-l.stop:
					return
				case <-time.After(2 * time.Millisecond):
					w.write(random, l)
				}
			}
		}()
	}
	return l
}

// write performs one random write and records the user's possible states.
func (w *writer) write(random *rand.Rand, l *writeLoad) {
	n := len(w.records)
	at := n
	if n > 0 && random.IntN(3) > 0 {
		at = random.IntN(n)
	}
	if at == n {
		w.records = append(w.records, record{fmt.Sprintf("w%d-%d", w.name, n), []workload.User{{}}})
	}
	r := &w.records[at]
	if len(r.maybe) > 1 {
		return
	}
	now := r.maybe[0]
	next := workload.User{ID: r.id, Name: fmt.Sprintf("name %d",
		random.IntN(1e9)), Email: "e@example.org", Group: int64(random.IntN(100))}
	method, path, body, want := "POST", "/api/user/", userJSON(next), http.StatusCreated
	switch {
	case now.ID != "" && random.IntN(4) == 0:
		next, method, path, body, want = workload.User{}, "DELETE", "/api/user/"+r.id, "", http.StatusNoContent
	case now.ID != "":
		next.Email, next.Group = now.Email, now.Group
		method, body, want = "PUT", fmt.Sprintf(`{"id":%q,"name":%q}`, r.id, next.Name), http.StatusOK
	}
	got, err := w.cluster.ask(method, path, body)
	switch {
	case err != nil || got.status == http.StatusServiceUnavailable:
		l.misses.Add(1)
		r.maybe = append(r.maybe, next)
	case got.status == want:
		l.acks.Add(1)
		r.maybe = []workload.User{next}
	default:
		w.wrong = append(w.wrong, fmt.Sprintf("%s %s of %+v: got status %d, want %d: %s", method, r.id, now, got.status,
			want, got.body))
		r.maybe = append(r.maybe, next)
	}
}

// more waits until another acks writes have been acknowledged.
func (l *writeLoad) more(t *testing.T, acks int64) {
	t.Helper()
	goal := l.acks.Load() + acks
	for end := time.Now().Add(patience); l.acks.Load() < goal; time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("the writers make no progress: got %d acknowledged writes, want %d; %d writes got no response",
				l.acks.Load(), goal, l.misses.Load())
		}
	}
}

// finish stops the writers and returns what they wrote.
func (l *writeLoad) finish(t *testing.T) []record {
	t.Helper()
	close(l.stop)
	all := []record{}
	for range l.writers {
		<-l.ended
	}
	for _, w := range l.writers {
		for _, wrong := range w.wrong {
			t.Errorf("a response contradicts an acknowledged write: %s", wrong)
		}
		all = append(all, w.records...)
	}
	t.Logf("%d writes acknowledged, %d without a response, %d users", l.acks.Load(), l.misses.Load(), len(all))
	return all
}

// verify reads every user back and checks that it is in one of its possible states. The count and the list must agree.
func (c *testCluster) verify(t *testing.T, records []record) {
	t.Helper()
	present := []string{}
	lost := 0
	for _, r := range records {
		got, err := c.ask("GET", "/api/user/"+r.id, "")
		for end := time.Now().Add(patience); (err != nil || got.status == 503) &&
			time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
			got, err = c.ask("GET", "/api/user/"+r.id, "")
		}
		var found workload.User
		if err == nil && got.status == 200 {
			err = json.Unmarshal([]byte(got.body), &found)
			present = append(present, r.id)
		}
		if err != nil || (got.status != 200 && got.status != 404) {
			t.Fatalf("GET %s: got error %v and status %d, want 200 or 404", r.id, err, got.status)
		}
		if !slices.Contains(r.maybe, found) {
			if lost++; lost <= 10 {
				t.Errorf("an acknowledged write is lost: got %+v, want one of %+v", found, r.maybe)
			}
		}
	}
	if n := c.count(); n != uint64(len(present)) {
		t.Errorf("got count %d, want %d, the number of users read back", n, len(present))
	}
	listed := c.walkByOffset(1000)
	slices.Sort(listed)
	slices.Sort(present)
	if !slices.Equal(listed, present) {
		t.Errorf("the list of %d users differs from the %d users read back", len(listed), len(present))
	}
}

func TestNothingAcknowledgedIsLost(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)
	records := []record{}
	t.Run("kill -9 of each node in turn", func(t *testing.T) {
		l := startLoad(c, 0, 8)
		for i := range c.plan.Nodes {
			l.more(t, 300)
			c.kill(i)
			l.more(t, 100) // served by the new leaders, and by leaders that lost their backup
			c.start(i)
		}
		l.more(t, 300)
		records = append(records, l.finish(t)...)
		c.verify(t, records)
	})
	t.Run("kill -9 of all nodes together", func(t *testing.T) {
		for round := range 2 {
			l := startLoad(c, round+1, 8)
			l.more(t, 300)
			for i := range c.plan.Nodes {
				c.kill(i)
			}
			for i := range c.plan.Nodes {
				c.relaunch((i + round) % c.plan.Nodes)
			}
			for i := range c.plan.Nodes {
				c.await(i)
			}
			l.more(t, 300)
			records = append(records, l.finish(t)...)
		}
		c.verify(t, records)
	})
}
