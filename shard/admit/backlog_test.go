package admit

import "testing"

const patience = 5000*ms - deadline

func patientTicket(class Class, node int, arrived int64) Ticket {
	t := ticket(class, node, arrived)
	t.Patience = patience

	return t
}

// offerAfterStall offers, all at once, the writes that have arrived at a steady rate during a stall of the gateway.
func (m *model) offerAfterStall(perSecond, stall int64) {
	began := m.now
	m.now += stall
	for i := range perSecond * stall / 1e9 {
		m.arrive(patientTicket(Write, int(i%3), began+i*1e9/perSecond))
	}
}

func TestAStallIsNoOverload(t *testing.T) {
	m := &model{t: t, gate: newGate(1000)}
	for _, stall := range []int64{300 * ms, 1000 * ms, 4000 * ms, 300 * ms} {
		m.offerAfterStall(200, stall)
		m.run(100, -1, func() {})
	}

	if m.rejected+m.held > 0 || m.started[Write] != 1120 {
		t.Errorf("got %d writes started, %d rejected and %d held, want 1120 started", m.started[Write], m.rejected, m.held)
	}
}

func TestWorkQueuesThroughAStallOfItsNode(t *testing.T) {
	for class := range Class(Classes) {
		m := &model{t: t, gate: newGate(1000)}
		m.gate.Limits.Bytes = 32 << 20
		for range 150 {
			m.now += 10 * ms
			m.arrive(patientTicket(class, 0, m.now))
		}
		m.run(1000, -1, func() {})

		if m.started[class] != 150 {
			t.Errorf("class %d: got %d started and %d rejected, want all 150 started", class, m.started[class], m.rejected)
		}
	}
}

// The gate must notice an overload while the requests that it has admitted with patience can still be on time.
func TestAnOverloadIsShedAsWithoutPatience(t *testing.T) {
	const capacity = 10 // per ms

	for name, offer := range map[string]func(m *model, patience int64){
		"the nodes cannot keep up": func(m *model, patience int64) {
			for i := range 6 * capacity {
				m.arrive(Ticket{Class: Write, Node: i % 3, Cost: 1, Deadline: m.now + deadline, Patience: patience})
			}
		},
		"the gateway cannot keep up": func(m *model, patience int64) {
			arrived := max(m.now/2, m.now-500*ms)
			for i := range capacity {
				m.arrive(Ticket{Class: Write, Node: i % 3, Cost: 1, Deadline: arrived + deadline, Patience: patience})
			}
		},
		"the gateway is swamped, and reads only a few": func(m *model, patience int64) {
			for i := range 2 {
				m.arrive(Ticket{Class: Write, Node: i, Cost: 1, Deadline: m.now/10 + deadline, Patience: patience})
			}
		},
	} {
		strict, patient := &model{t: t, gate: newGate(1000)}, &model{t: t, gate: newGate(1000)}
		strict.run(600, -1, func() { offer(strict, 0) })
		patient.run(600, -1, func() { offer(patient, patience) })

		if strict.rejected == 0 || patient.rejected != strict.rejected || patient.started != strict.started {
			t.Errorf("%s: got %d started and %d rejected, want %d and %d as without patience", name,
				patient.started[Write], patient.rejected, strict.started[Write], strict.rejected)
		}
	}
}

func TestOnlyManyRejectionsProlongAnOverload(t *testing.T) {
	for every, want := range map[int64]bool{5 * ms: true, 50 * ms: false} {
		g, now := newGate(1000), int64(0)
		g.backlog.overloadedUntil = overloadLasts
		for ; now < 3*overloadLasts; now += every {
			g, _, _ = Arrive(g, patientTicket(Lines, 0, now-2*deadline), now)
		}

		if got := IsOverloaded(&g, now); got != want {
			t.Errorf("a late request every %d ms: got overloaded = %v", every/ms, got)
		}
		if IsOverloaded(&g, now+overloadLasts) {
			t.Errorf("a late request every %d ms: the overload has outlasted them", every/ms)
		}
	}
}

func TestARequestWithoutPatienceCostsOthersNone(t *testing.T) {
	const now = 1000 * ms
	g, decision, _ := Arrive(newGate(1000), ticket(Write, 0, 0), now)
	if decision != Late {
		t.Fatalf("got decision %d without patience, want Late", decision)
	}

	retry := patientTicket(Write, 0, 0)
	retry.Impatient = true
	if _, decision, _ = Arrive(g, retry, now); decision != Start {
		t.Errorf("got decision %d with patience, want Start", decision)
	}
}
