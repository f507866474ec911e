package admit

import "testing"

func TestReservationsFitInAConnection(t *testing.T) {
	const second, values = 1_000_000_000, 100

	for class, cost := range map[Class]int{Write: 1, Large: 2000} {
		g := New(Limits{Nodes: 1, InFlight: 4096, Bytes: 1 << 20, Deadline: second})
		ticket := WithRequests(Ticket{Class: class, Cost: cost, Deadline: second}, values)
		for range 50 {
			g, _, _ = Arrive(g, ticket, 0)
		}
		if requests := g.InFlight * values; requests < 500 || requests > 1000 {
			t.Errorf("class %d: got %d requests in flight, want 500 to 1,000", class, requests)
		}
	}
}
