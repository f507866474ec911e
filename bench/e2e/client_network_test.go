package e2e

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/client"
	"tandem/internal/slow"
)

var longNetwork = flag.Bool("network.long", false, "run all of networkRounds, with faults of 30 s")

// networkRounds lists faults that strike together. The first shortRounds of them cover every hop.
var networkRounds = [][]string{
	{"cut app from gateway-0", "cut app from nginx-0", "cut app from db-0"},
	{"pause gateway-1", "pause nginx-1", "pause db-1"},
	{"cut db-2 from all", "cut nginx-0 from gateway-0"},

	{"cut gateway-0 to app", "cut nginx-0 to app", "cut db-0 to app"},
	{"cut gateway-1 to db-0", "cut gateway-1 to db-1", "cut gateway-1 to db-2", "cut app to db-1"},
	{"cut db-0 to gateway-0", "cut db-1 to gateway-0", "cut db-2 to gateway-0", "cut gateway-1 to nginx-1"},
	{"cut db-0 from db-1", "cut db-0 to db-2", "pause nginx-0"},
	{"cut app to all"},
	{"cut gateway-0 to all", "cut gateway-1 to app", "cut nginx-1 to app", "cut db-0 to app", "pause app"},
}

const (
	shortRounds = 3
	shortFault  = 14 * time.Second // outlasts a retry, and the time for which the nodes remember it
	longFault   = 30 * time.Second

	callersPerTransport = 12 // two for each user
	callerPause         = 250 * time.Millisecond
)

// TestClientIsLinearizableOnABadNetwork calls a cluster with all transports side by side. A write that is applied twice,
// or in spite of a certain failure, makes its user's history illegal.
func TestClientIsLinearizableOnABadNetwork(t *testing.T) {
	slow.Test(t, "waits out three faults of 14 s")
	t.Parallel()
	rounds, length := networkRounds[:shortRounds], shortFault
	if *longNetwork {
		rounds, length = networkRounds, longFault
	}

	n := startNetwork(t)
	for round, faults := range rounds {
		t.Run(strings.Join(faults, ","), func(t *testing.T) {
			inRound := *n
			inRound.testCluster = &testCluster{t: t, plan: n.plan}
			succeed(t, cluster.AwaitSync(n.plan.Addrs, patience))
			if round >= shortRounds { // the nodes that have failed before must lead again
				inRound.settle()
			}

			for transport, samples := range inRound.record(round, faults, length) {
				page := filepath.Join(os.TempDir(), fmt.Sprintf("tandem-history-%d-%s.html", round, transport))
				result := check.Histories(t.Context(), samples, check.UserState{Known: true}, patience, page)
				t.Logf("%s: %+v", transport, result)
				if result.Illegal+result.Unknown > 0 {
					t.Errorf("%s: not linearizable", transport)
				}
			}
		})
	}
}

// caller sends one request at a time about one user.
type caller struct {
	target.Client
	transport, user string
	kinds           []string // the operations that it chooses from
	samples         []target.Sample
	responses       atomic.Int64
}

// record returns each transport's history from before some faults until after them.
func (n *network) record(round int, faults []string, length time.Duration) map[string][]target.Sample {
	var healed, stopped atomic.Bool
	var running sync.WaitGroup
	stop := func() {
		stopped.Store(true)
		running.Wait()
	}
	defer stop()

	var callers []*caller
	start := time.Now()
	for transport, url := range n.urls {
		var own *client.Client
		for i := range callersPerTransport {
			if i == 0 || transport != "direct" { // the other clients each use only one way at a time
				own = n.connect(url)
			}
			c := &caller{Client: target.Client{Direct: own, Timeout: patience, Start: start}, transport: transport,
				user: fmt.Sprint(transport, "-", round, "-", i/2),
				kinds: []string{workload.OpUpdate, workload.OpUpdate, workload.OpSpend, workload.OpSpend, workload.OpModify,
					workload.OpGet}}
			if i < 2 {
				c.kinds = []string{workload.OpUpdate, workload.OpDelete}
			}
			callers = append(callers, c)
			running.Go(func() { c.run(n.t, &healed, &stopped) })
		}
	}

	awaitResponses(n.t, callers, 2)
	heal := n.suffer(faults, length)
	healed.Store(true)
	heal()
	awaitResponses(n.t, callers, 5)
	stop()

	histories := map[string][]target.Sample{}
	for _, c := range callers {
		histories[c.transport] = append(histories[c.transport], c.samples...)
	}
	return histories
}

// run makes calls until stopped is set. Once the network has healed, updates leave the name alone, so that they do not
// hide a write that has arrived late.
func (c *caller) run(t *testing.T, healed, stopped *atomic.Bool) {
	for last := (target.Sample{Status: 404}); !stopped.Load(); time.Sleep(callerPause) {
		value, match := fmt.Sprint(rand.Uint64()), ""
		op := workload.Operation{Kind: c.kinds[rand.N(len(c.kinds))], User: workload.User{ID: c.user, Name: value}}
		switch {
		case slices.Contains([]int{204, 404}, last.Status):
			op.Kind = workload.OpCreate
		case healed.Load():
			op.Kind, op.User = workload.OpUpdate, workload.User{ID: c.user, Email: value + "@example.org"}
		case op.Kind == workload.OpModify:
			op.Kind, match = workload.OpUpdate, last.Tag
		case op.Kind == workload.OpSpend:
			op.Kind, op.Change = workload.OpUpdate, workload.MakeChange(rand.Uint64())
		}

		last = target.Send(c.Client, op, match, 0)
		if last.Wrong != "" {
			t.Errorf("%s of %s: %s", op.Kind, c.user, last.Wrong)
		}
		if !last.Failed {
			c.responses.Add(1)
		}
		if !last.NoEffect {
			c.samples = append(c.samples, last)
		}
	}
}

// awaitResponses waits until each caller has had some further responses.
func awaitResponses(t *testing.T, callers []*caller, more int64) {
	for _, c := range callers {
		c.responses.Store(0)
	}
	for _, c := range callers {
		for end := time.Now().Add(patience); c.responses.Load() < more; time.Sleep(10 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("the calls about %s keep failing on a healthy network", c.user)
			}
		}
	}
}
