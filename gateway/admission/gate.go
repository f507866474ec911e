package admission

import (
	"cmp"
	"net/http"
	"runtime"
	"time"

	"tandem/gateway/metrics"
	"tandem/shard/admit"
	"tandem/wire/proc"
)

// defaultRequestsPerCPU is the default of --max-requests for each CPU.
const defaultRequestsPerCPU = 1000

const (
	LargeUserBytes = 1 << 10  // a longer body puts a request in the Large class
	maxQueuedBytes = 32 << 20 // total size of queued large requests
)

// classNames and rejectionNames label the metrics of admission.
var (
	classNames = [admit.Classes]string{admit.Read: "read", admit.Write: "write", admit.Large: "large",
		admit.Lines: "lines", admit.List: "list", admit.Batch: "batch"}
	rejectionNames = map[admit.Verdict]string{admit.Late: "late", admit.Full: "full", admit.Expired: "expired",
		admit.Hold: "held"}
)

// Config holds the settings that bound admission.
type Config struct {
	Nodes          int
	MaxRequests    int // 0 selects a default based on the number of CPUs
	MaxConnections int
	Deadline       time.Duration
}

// Gate admits or rejects all work before it starts.
type Gate struct {
	State   chan admit.Gate // one-slot channel used as a lock: receive the state, change it, and send it back
	metrics gateMetrics
}

// NewGate returns an idle gate and registers its metrics. It limits the requests whose rejection is delayed (see Hold),
// so that they cannot occupy every connection.
func NewGate(c Config, m metrics.Metrics) *Gate {
	g := &Gate{State: make(chan admit.Gate, 1), metrics: newGateMetrics(m)}
	g.State <- admit.New(admit.Limits{
		Nodes:    c.Nodes,
		InFlight: cmp.Or(c.MaxRequests, defaultRequestsPerCPU*runtime.GOMAXPROCS(0)),
		Held:     c.MaxConnections - c.MaxConnections/8,
		Bytes:    maxQueuedBytes,
		Deadline: int64(c.Deadline),
	})
	registerGauges(m, g)

	return g
}

// Snapshot returns the gate's state, for its counts only.
func Snapshot(g *Gate) admit.Gate {
	gate := <-g.State
	g.State <- gate
	return gate
}

// Pass records the gate's verdict on a unit of work.
type Pass struct {
	Ticket  admit.Ticket
	Verdict admit.Verdict
	Started int64 // ns on the boot-time clock; 0 unless it has started
}

// Enter waits until work may start, and reports whether it may. p records the verdict. r is the request that the work
// belongs to. Each Enter needs a Leave.
func Enter(g *Gate, p *Pass, t admit.Ticket, r *http.Request) bool {
	now := proc.Clock()
	gate, verdict, startBy := admit.Arrive(<-g.State, t, now)

	if verdict != admit.Wait {
		g.State <- gate
	} else {
		turn := make(chan admit.Verdict, 1)
		g.State <- admit.Enqueue(gate, t, turn, startBy)
		verdict = awaitTurn(turn, time.Duration(startBy-now), r)

		if verdict == admit.Wait {
			gate, withdrawn := admit.Withdraw(<-g.State, t, turn)
			g.State <- gate

			verdict = admit.Expired
			if !withdrawn {
				verdict = <-turn
			}
		}

		queued := now
		now = proc.Clock()
		g.metrics.queueTimes[t.Class].Observe(time.Duration(now - queued).Seconds())
	}

	*p = Pass{Ticket: t, Verdict: verdict}
	if verdict == admit.Start {
		p.Started = now
		return true
	}

	countRejection(g, t.Class, verdict)

	return false
}

// awaitTurn returns a waiter's verdict, or Wait if it has given up.
func awaitTurn(turn <-chan admit.Verdict, maxWait time.Duration, r *http.Request) admit.Verdict {
	timeout := time.NewTimer(maxWait)
	defer timeout.Stop()

	select {
	case verdict := <-turn:
		return verdict
	case <-timeout.C:
	case <-r.Context().Done():
	}

	return admit.Wait
}

// countRejection counts rejected work in the metrics.
func countRejection(g *Gate, class admit.Class, verdict admit.Verdict) {
	limit := "active"
	if verdict != admit.Late && class == admit.Large {
		limit = "large"
	}

	g.metrics.rejected.WithLabelValues(classNames[class], rejectionNames[verdict]).Inc()
	if class != admit.Lines {
		g.metrics.limited.WithLabelValues(limit).Inc()
	}
}

// Leave ends work that has started, and wakes the waiters whose turn it is. It does nothing for other work.
func Leave(g *Gate, p *Pass) {
	if p.Started == 0 {
		return
	}

	now := proc.Clock()
	gate := admit.Finish(<-g.State, p.Ticket, now-p.Started)
	p.Started = 0

	for gate.Queued != [admit.Classes]int{} {
		next, waiter, verdict := admit.Next(gate, now)
		gate = next
		if verdict == admit.Wait {
			break
		}
		waiter.Who.(chan admit.Verdict) <- verdict
	}

	g.State <- gate
}

// AllowRetry reports whether the budget allows a retry that failover does not need, and charges for it.
func AllowRetry(g *Gate) bool {
	gate, allowed := admit.SpendRetry(<-g.State)
	g.State <- gate

	if !allowed {
		g.metrics.retriesDeferred.Inc()
	}

	return allowed
}
