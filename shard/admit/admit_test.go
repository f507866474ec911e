package admit

import (
	"math/rand/v2"
	"slices"
	"testing"
)

const (
	ms       = int64(1e6)
	deadline = 240 * ms
)

func newGate(inFlight int) Gate {
	return New(Limits{Nodes: 3, InFlight: inFlight, Held: 100, Bytes: 1 << 20, Deadline: deadline})
}

// job is a ticket in the model.
type job struct {
	Ticket
	number           int
	started, startBy int64
}

// model runs a Gate, and tracks independently what the gate should contain.
type model struct {
	t                *testing.T
	gate             Gate
	now              int64
	count            int
	running, waiting []*job
	started          [Classes]int
	rejected, held   int
}

func sameLane(a, b *job) bool { return a.Class == b.Class && a.Node == b.Node }

func (m *model) start(j *job) {
	if left := j.Deadline + j.Patience - m.now; left < 0 || j.Class != Lines && left < deadline/4 {
		m.t.Fatalf("job %+v started with only %d ms left until its deadline, want it rejected", j, left/ms)
	}
	for _, w := range m.waiting {
		if sameLane(w, j) && w.number < j.number {
			m.t.Fatalf("job %+v started before %+v, want arrival order within a lane", j, w)
		}
	}

	j.started = m.now
	m.running = append(m.running, j)
	m.started[j.Class]++
}

func (m *model) arrive(t Ticket) {
	m.count++
	j := &job{Ticket: t, number: m.count}

	var decision Decision
	switch m.gate, decision, j.startBy = Arrive(m.gate, t, m.now); decision {
	case Start:
		m.start(j)
	case Wait:
		m.gate = Enqueue(m.gate, t, j, j.startBy)
		m.waiting = append(m.waiting, j)
	case Hold:
		if !t.ImmediateRetry && (t.Class == Lines || m.rejected < rejectionBurst) {
			m.t.Fatalf("job %+v had its rejection delayed (Hold), want that only for an immediate retry or after the rejection budget is used up", j)
		}
		m.gate = EnqueueHeld(m.gate, j, m.now)
		m.held++
	default:
		m.rejected++
	}
}

// finish finishes the running jobs that done selects.
func (m *model) finish(done func(*job) bool) {
	for _, j := range slices.Clone(m.running) {
		if !done(j) {
			continue
		}
		m.running = slices.DeleteFunc(m.running, func(other *job) bool { return other == j })
		m.gate = Finish(m.gate, j.Ticket, m.now-j.started)

		for {
			gate, w, decision := Next(m.gate, m.now)
			if m.gate = gate; decision == Wait {
				break
			}

			at := slices.Index(m.waiting, w.Who.(*job))
			m.waiting = slices.Delete(m.waiting, at, at+1)
			if decision == Start {
				m.start(w.Who.(*job))
			} else {
				m.rejected++
			}
		}
	}
}

func (m *model) withdraw(j *job) {
	var found bool
	if m.gate, found = Withdraw(m.gate, j.Ticket, j); found != slices.Contains(m.waiting, j) {
		m.t.Fatalf("Withdraw(%+v) reported found = %v, want %v", j, found, !found)
	}
	m.waiting = slices.DeleteFunc(m.waiting, func(other *job) bool { return other == j })
}

func (m *model) check() {
	inFlight, bytes, queued := 0, 0, [Classes]int{}
	for _, j := range m.running {
		if j.Class != Lines {
			inFlight++
		}
	}
	for _, j := range m.waiting {
		queued[j.Class]++
		if j.Class == Large {
			bytes += j.Cost
		}
	}

	g := m.gate
	if g.InFlight != inFlight || g.Queued != queued || g.Held != m.held || g.queuedBytes != bytes {
		m.t.Fatalf("got gate %+v, want %d in flight, %v queued, %d held, %d queued bytes", g, inFlight, queued, m.held, bytes)
	}
	if inFlight > g.Limits.InFlight || bytes > g.Limits.Bytes || m.held > g.Limits.Held {
		m.t.Fatalf("got %d in flight, %d queued bytes and %d held, want all within %+v", inFlight, bytes, m.held, g.Limits)
	}
}

func ticket(class Class, node int, arrived int64) Ticket {
	t := Ticket{Class: class, Node: node, Cost: 1, Deadline: arrived + deadline}
	switch class {
	case Large:
		t.Cost = 15 << 10
	case Lines:
		t.Cost = 32
	case List, Batch, Lookup:
		t.Node = 0
	}

	return t
}

// For any order of events, the gate stays within its limits, starts the jobs of each lane (a class and a node) in
// order, starts no job too close to its deadline, and loses none.
func TestRandomEvents(t *testing.T) {
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		m := &model{t: t, gate: newGate(1 + random.IntN(60))}

		for range 1000 {
			m.now += random.Int64N(2 * ms)
			switch event := random.IntN(20); {
			case event < 15:
				next := ticket(Class(random.IntN(Classes)), random.IntN(3), m.now-random.Int64N(deadline))
				next.ImmediateRetry = random.IntN(8) == 0
				next.Patience = random.Int64N(2) * patience
				m.arrive(next)
			case event < 18:
				m.finish(func(*job) bool { return random.IntN(8) == 0 })
			case event == 18 && m.held > 0:
				var r Released
				m.gate, r = Release(m.gate, m.now)
				m.held -= len(r.Who)
			case len(m.waiting) > 0:
				all := slices.Concat(m.waiting, m.running)
				m.withdraw(all[random.IntN(len(all))])
			}
			m.check()
		}

		for len(m.running) > 0 {
			m.finish(func(*job) bool { return true })
		}
		if m.check(); len(m.waiting) > 0 {
			t.Fatalf("seed %d: %d jobs are still queued although none is running, want 0", seed, len(m.waiting))
		}
	}
}

// run advances the model by millis ms, and calls offer every ms. A job finishes after 20 ms, except on the node stuck
// (-1 for none), where it runs until the deadline.
func (m *model) run(millis, stuck int, offer func()) {
	for range millis {
		m.now += ms
		m.finish(func(j *job) bool {
			return m.now-j.started >= deadline || j.Node != stuck && m.now-j.started >= 20*ms
		})
		offer()
	}
}

func (m *model) offerWrites(each int) {
	for i := range 3 * each {
		m.arrive(ticket(Write, i%3, m.now))
	}
}

// With 100 slots, each of the three nodes' lanes runs 20 writes at a time and so finishes one per ms. The test offers
// twice that rate, and then checks that the sustainable rate is served without rejections.
func TestOverloadKeepsGoodputAndEnds(t *testing.T) {
	m := &model{t: t, gate: newGate(100)}
	m.run(2000, -1, func() { m.offerWrites(2) })
	if m.started[Write] < 5900 || len(m.waiting) > 3*200 {
		t.Errorf("under overload: got %d writes started and %d queued, want at least 5900 and at most 600", m.started[Write], len(m.waiting))
	}

	m.run(250, -1, func() {})
	before := m.rejected
	m.run(500, -1, func() { m.offerWrites(1) })
	if m.rejected != before {
		t.Errorf("got %d rejections after the overload, want none", m.rejected-before)
	}
}

func TestBurstThatFitsDeadlineIsQueued(t *testing.T) {
	m := &model{t: t, gate: newGate(100)}
	m.run(500, -1, func() { m.offerWrites(1) })

	m.offerWrites(150)
	m.run(250, -1, func() {})
	if m.rejected > 0 || m.started[Write] != 3*650 {
		t.Errorf("got %d writes rejected and %d started, want 0 and 1950", m.rejected, m.started[Write])
	}

	m.offerWrites(400)
	if m.rejected < 3*150 {
		t.Errorf("a burst too large for the deadline: got %d rejections on arrival, want at least 450", m.rejected)
	}
}

func TestStuckNodeDelaysNoOtherNode(t *testing.T) {
	m := &model{t: t, gate: newGate(200)}
	m.run(600, 0, func() {
		for class := range List {
			m.arrive(ticket(class, 0, m.now))
		}
		if m.now%(4*ms) == 0 {
			m.arrive(ticket(Write, 1, m.now))
		}
		if slices.ContainsFunc(m.waiting, func(j *job) bool { return j.Node == 1 }) {
			t.Fatalf("a write for a healthy node is queued at %d ms, want it started immediately", m.now/ms)
		}
	})
}

func TestBulkWorkYieldsWithoutStarving(t *testing.T) {
	for class := Large; class < Classes; class++ {
		alone := &model{t: t, gate: newGate(100)}
		alone.run(1000, -1, func() { alone.arrive(ticket(class, 0, alone.now)) })

		m := &model{t: t, gate: newGate(100)}
		m.run(1000, -1, func() {
			m.offerWrites(2)
			m.arrive(ticket(class, 0, m.now))
		})

		if got := m.started[class]; got < 40 || got > alone.started[class]/3 || m.started[Write] < 2700 {
			t.Errorf("class %d: got %d jobs started alongside %d writes, and %d without writes; "+
				"want from 40 jobs to a third of those without writes, and at least 2700 writes",
				class, got, m.started[Write], alone.started[class])
		}
	}
}

func TestRetriesAreATenthOfFinishedWork(t *testing.T) {
	m, retries := &model{t: t, gate: newGate(100)}, 0
	m.run(1000, -1, func() {
		m.offerWrites(1)
		for allowed := true; allowed; {
			if m.gate, allowed = SpendRetry(m.gate); allowed {
				retries++
			}
		}
	})

	if finished := m.started[Write] - len(m.running); retries != 100+finished/10 {
		t.Errorf("got %d retries for %d finished requests, want 100 plus a tenth of the requests", retries, finished)
	}
}

// releaseAll starts with n held requests, whose 503 is being delayed, and calls Release under the given load until all
// the delays have ended. It returns the times of the first and the last release, and how many delays ended while the
// gate had room for the client's next attempt.
func releaseAll(t *testing.T, n int, load loadSample) (first, last int64, withRoom int) {
	g := newGate(2000)
	g.Held = n
	for i := range n {
		g = EnqueueHeld(g, i, 0)
	}
	g.holds.rate = load.arrivals * 100

	for next := 0; g.Held > 0; {
		last += int64(ReleaseEvery)
		g.holds.sample = load

		var r Released
		g, r = Release(g, last)
		for _, who := range r.Who {
			if who != next {
				t.Fatalf("got request %v released, want %d (arrival order)", who, next)
			}
			next++
		}

		if first == 0 && len(r.Who) > 0 {
			first = last
		}
		if r.HasRoom {
			withRoom += len(r.Who)
		}
		if r.Last != (g.Held == 0) {
			t.Fatalf("got Last = %v with %d requests still held, want true only when none is left", r.Last, g.Held)
		}
	}

	return first, last, withRoom
}

func TestHoldTimeGrowsWithHeldRequestsAndEndsWithOverload(t *testing.T) {
	saturated := loadSample{arrivals: 200, inFlight: 200 * 600}
	for name, c := range map[string]struct {
		held        int
		load        loadSample
		first, last int64 // ms
		withRoom    int
	}{
		"few":                {5, saturated, 1000, 1000, 0},
		"many":               {1000, saturated, 1000, 2990, 0},
		"very many":          {14_000, saturated, 1000, 6000, 0},
		"a queue":            {5, loadSample{arrivals: 10, delay: 10 * 50 * ms}, 1000, 1000, 0},
		"slow nodes":         {5, loadSample{arrivals: 10, inFlight: 10 * 600}, 10, 10, 5},
		"the overload ended": {14_000, loadSample{arrivals: 100, inFlight: 100 * 50}, 10, 590, 14_000},
	} {
		first, last, withRoom := releaseAll(t, c.held, c.load)
		if first != c.first*ms || last != c.last*ms || withRoom != c.withRoom {
			t.Errorf("%s: got releases from %d to %d ms, %d of them with room; want %d to %d ms, %d with room",
				name, first/ms, last/ms, withRoom, c.first, c.last, c.withRoom)
		}
	}
}

func TestRejectionsBeyondTheBudgetAreHeld(t *testing.T) {
	g, decisions := newGate(10), map[Decision]int{}
	offer := func(n int, now int64) {
		for range n {
			var decision Decision
			g, decision, _ = Arrive(g, ticket(Write, 0, now-deadline), now)
			decisions[decision]++
		}
	}

	offer(rejectionBurst+30, deadline)
	offer(30, deadline+10*rejectionEvery)
	if decisions[Late] != rejectionBurst+10 || decisions[Hold] != 50 || g.Held != 50 {
		t.Errorf("got decisions %v and %d held, want rejectionBurst+10 Late, 50 Hold and 50 held", decisions, g.Held)
	}
}

func TestImmediateRetryIsHeldWhileManyAreHeld(t *testing.T) {
	g := New(Limits{Nodes: 3, InFlight: 10, Held: 2 * crowd, Deadline: deadline})
	g.Held = crowd
	retry := ticket(Read, 0, 0)
	retry.ImmediateRetry = true

	if _, decision, _ := Arrive(g, retry, 0); decision != Hold {
		t.Errorf("got decision %d for an immediate retry, want Hold", decision)
	}
	if _, decision, _ := Arrive(g, ticket(Read, 0, 0), 0); decision != Start {
		t.Errorf("got decision %d for a new request, want Start", decision)
	}

	g.holds.roomShare = minRoomShare
	if _, decision, _ := Arrive(g, retry, 0); decision != Start {
		t.Errorf("got decision %d for an immediate retry after the overload, want Start", decision)
	}
}

func TestImmediateRetryIsServedIfThereIsRoom(t *testing.T) {
	retry := ticket(Read, 0, 0)
	retry.ImmediateRetry = true

	if _, decision, _ := Arrive(newGate(10), retry, ms); decision != Start {
		t.Errorf("got decision %d at an idle gate, want Start", decision)
	}
	if _, decision, _ := Arrive(newGate(10), retry, 150*ms); decision != Hold {
		t.Errorf("got decision %d for a retry that has already waited 150 ms, want Hold", decision)
	}
}

func TestSustainedOverloadShortensQueue(t *testing.T) {
	const now = 1000 * ms
	for rejectedAt, want := range map[int64]Decision{0: Start, now - deadline: Start, now - ms: Late} {
		g := newGate(10)
		g.lastRejected = rejectedAt
		if _, decision, _ := Arrive(g, ticket(Write, 0, now-150*ms), now); decision != want {
			t.Errorf("last rejection at %d ms: got decision %d, want %d", rejectedAt/ms, decision, want)
		}
	}
}
