package client

import (
	"cmp"
	"context"
	"time"

	"tandem/gateway/router"
)

// The budgets of the requests that are large, of which many at once would delay a node's lease renewals, and take much
// memory. They count size, because slow disks or nodes keep even a low rate of requests in flight for long.
const (
	largeBytes  = 1 << 10                 // a write above this is large
	largeBudget = 64 << 10 / bytesPerCost // the cost of one shard's large writes
	batchBudget = 4 * maxPartCost

	readBudget   = 4000 // users; once for pages and counts, which need every shard, and once for GetMany
	minQueryCost = 64   // even a count makes work for every shard

	maxScans = 2 // as in a gateway

	idleBulkWaves = 4
)

// budget limits the total cost of some requests in flight.
type budget struct {
	used chan struct{} // has an element for each unit
	asks chan ask
}

// ask requests a cost from a budget. spent gets how much of it was taken, which is less only if ctx has ended.
type ask struct {
	ctx   context.Context
	cost  int
	spent chan<- int
}

func newBudget(life context.Context, size int) budget {
	b := budget{make(chan struct{}, size), make(chan ask)}
	go runBudget(life, b)

	return b
}

// runBudget collects the units for one request after another, so that two never keep each other from the rest.
func runBudget(life context.Context, b budget) {
	for {
		select {
		case a := <-b.asks:
			spent := 0
			for spent < a.cost && a.ctx.Err() == nil {
				select {
				case b.used <- struct{}{}:
					spent++
				case <-a.ctx.Done():
				}
			}
			a.spent <- spent
		case <-life.Done():
			return
		}
	}
}

// limits bound a client's requests in flight.
type limits struct {
	// A get, a write or a lookup needs a slot. Half of them are set aside by shard, so that the requests of shards that
	// hang cannot take all. Lookups, whose shards are not known beforehand, have the last element of reserved.
	shared   chan struct{}
	reserved []chan struct{}

	large                         []budget // by shard
	batches, gets, queries, scans budget

	// There are only as many waves as were ever in use at once, so that those of a client with few callers stay in the
	// CPU's cache.
	idle, idleBulk, idleScans chan *router.Wave
}

func newLimits(life context.Context, slots, shards int) *limits {
	each := slots / 2 / (shards + 1)
	l := &limits{shared: make(chan struct{}, slots-each*(shards+1)),
		batches: newBudget(life, batchBudget), scans: newBudget(life, maxScans),
		gets: newBudget(life, readBudget), queries: newBudget(life, readBudget),
		idle: make(chan *router.Wave, slots), idleBulk: make(chan *router.Wave, idleBulkWaves),
		idleScans: make(chan *router.Wave, maxScans)}
	for range shards + 1 {
		l.reserved = append(l.reserved, make(chan struct{}, each))
	}
	for range shards {
		l.large = append(l.large, newBudget(life, largeBudget))
	}

	return l
}

// claim is what a request needs of the limits: a slot, a part of a budget, or both.
type claim struct {
	shared, reserved chan struct{}
	budget           budget
	cost             int
	idle             chan *router.Wave
}

// slotClaim returns the claim of a small request, given its index in limits.reserved.
func slotClaim(l *limits, i int) claim {
	return claim{shared: l.shared, reserved: l.reserved[i], idle: l.idle}
}

// bulkClaim returns the claim of a request that concerns many users.
func bulkClaim(l *limits, b budget, cost int) claim {
	return claim{budget: b, cost: min(cost, cap(b.used)), idle: l.idleBulk}
}

// grant is what a request has got of its claim. The zero grant stands for none.
type grant struct {
	claim
	slot  chan struct{} // claim.shared or claim.reserved
	spent int
}

// take waits until a claim is met, for at most the given time, and returns an idle wave or nil. The caller must give
// both back. Callers are served in order.
func take(ctx, life context.Context, c claim, wait time.Duration) (grant, *router.Wave, error) {
	if life.Err() != nil {
		return grant{}, nil, Error{Class: ErrClosed}
	}
	if ctx.Err() != nil {
		return grant{}, nil, Error{Class: ctx.Err()}
	}

	g := grant{claim: c}
	if c.cost == 0 {
		select {
		case c.shared <- struct{}{}: // the usual case, which is much cheaper than a wait
			g.slot = c.shared
		default:
		}
	}

	if g.slot == nil {
		limited, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		defer context.AfterFunc(life, cancel)()

		if c.cost > 0 {
			spent := make(chan int, 1)
			select {
			case c.budget.asks <- ask{limited, c.cost, spent}:
				g.spent = <-spent
			case <-limited.Done():
			}
		}
		if c.shared != nil {
			select {
			case c.shared <- struct{}{}:
				g.slot = c.shared
			case c.reserved <- struct{}{}:
				g.slot = c.reserved
			case <-limited.Done():
			}
		}
		if limited.Err() != nil {
			giveBack(grant{claim: claim{budget: c.budget}, slot: g.slot, spent: g.spent}, nil)
			class := cmp.Or(ctx.Err(), ErrUnavailable)
			if life.Err() != nil {
				class = ErrClosed
			}
			return grant{}, nil, Error{Class: class, Detail: "not sent: too many requests are in flight"}
		}
	}

	select {
	case w := <-c.idle:
		return g, w, nil
	default:
		return g, nil, nil
	}
}

// giveBack frees what a request has taken, and keeps its wave for another.
func giveBack(g grant, w *router.Wave) {
	select {
	case g.idle <- w:
	default:
	}
	if g.slot != nil {
		<-g.slot
	}
	for range g.spent {
		<-g.budget.used
	}
}

// drain waits for the requests in flight, by taking everything. Scans are left to fail, because they may take long.
func drain(l *limits) {
	for _, slots := range append([]chan struct{}{l.shared, l.batches.used, l.gets.used, l.queries.used}, l.reserved...) {
		for range cap(slots) {
			slots <- struct{}{}
		}
	}
}
