package client

import (
	"cmp"
	"context"
	"time"

	"tandem/router"
)

// Large requests share budgets, because many at once would delay a node's lease renewals, and take much memory. The
// budgets limit the size of what is in flight, and not a rate, because slow disks or nodes keep even a low rate of
// requests in flight for long.
const (
	largeBytes  = 1 << 10                 // a write with more text than this is large
	largeBudget = 64 << 10 / bytesPerCost // the total cost of one shard's large writes
	batchBudget = 4 * maxPartCost         // the total cost of the parts of batches

	// readBudget is a number of users. GetMany has one such budget. Pages and counts, which need every shard, share
	// two others.
	readBudget   = 4000
	minQueryCost = 64 // even a count makes work for every shard

	maxScans = 2 // as in a gateway, and likewise for heavy queries

	idleBulkWaves = 4 // how many waves of large requests are kept for reuse
)

// limits bound a client's requests in flight.
type limits struct {
	// A get, a write or a lookup needs a slot. Half of them are set aside by shard, so that the requests of shards that
	// hang cannot take all. Lookups, whose shards are not known beforehand, have the last element of reserved.
	shared   chan struct{}
	reserved []chan struct{}

	large   []budget // for large writes, by shard
	batches budget
	gets    budget // for GetMany
	queries budget // for pages and counts
	narrow  budget // for counts and small pages by indexes, such as logins
	heavy   budget // for queries by indexes that have proved dearer than a page
	scans   budget

	// The waves that are kept for reuse, by the size of their requests. There are only as many as were ever in use at
	// once, so that those of a client with few callers stay in the CPU's cache.
	idle, idleBulk, idleScans chan *router.Wave
}

// newLimits returns the limits of a client that has the given number of slots in all.
func newLimits(life context.Context, slots, shards int) *limits {
	reserves := shards + 1 // one for each shard, and one for lookups
	perReserve := slots / 2 / reserves

	l := &limits{
		shared:    make(chan struct{}, slots-perReserve*reserves),
		batches:   newBudget(life, batchBudget),
		gets:      newBudget(life, readBudget),
		queries:   newBudget(life, readBudget),
		narrow:    newBudget(life, readBudget),
		heavy:     newBudget(life, maxScans),
		scans:     newBudget(life, maxScans),
		idle:      make(chan *router.Wave, slots),
		idleBulk:  make(chan *router.Wave, idleBulkWaves),
		idleScans: make(chan *router.Wave, maxScans),
	}
	for range reserves {
		l.reserved = append(l.reserved, make(chan struct{}, perReserve))
	}
	for range shards {
		l.large = append(l.large, newBudget(life, largeBudget))
	}

	return l
}

// claim is what a request needs of the limits: a slot, a part of a budget, or both.
type claim struct {
	shared, reserved chan struct{} // a slot in either will do; nil if the request needs none
	budget           budget
	cost             int               // 0 if the request needs no budget
	idle             chan *router.Wave // where its wave comes from, and returns to
}

// slotClaim returns the claim of a small request, given its index in limits.reserved.
func slotClaim(l *limits, i int) claim {
	return claim{shared: l.shared, reserved: l.reserved[i], idle: l.idle}
}

// bulkClaim returns the claim of a request that concerns many users. One that exceeds the budget claims all of it.
func bulkClaim(l *limits, b budget, cost int) claim {
	return claim{budget: b, cost: min(cost, cap(b.used)), idle: l.idleBulk}
}

// grant is what a request has got of its claim. The zero grant stands for none.
type grant struct {
	claim
	slot  chan struct{} // claim.shared or claim.reserved
	spent int           // units of claim.budget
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

	// Wait for the budget first, so that a large request does not hold a slot meanwhile.
	if g.slot == nil {
		limited, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		defer context.AfterFunc(life, cancel)()

		if c.cost > 0 {
			spent := make(chan int, 1)
			select {
			case c.budget.asks <- ask{ctx: limited, cost: c.cost, spent: spent}:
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
			g.idle = nil // there is no wave to keep
			giveBack(g, nil)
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
	common := []chan struct{}{l.shared, l.batches.used, l.gets.used, l.queries.used, l.narrow.used, l.heavy.used}
	for _, slots := range append(common, l.reserved...) {
		for range cap(slots) {
			slots <- struct{}{}
		}
	}
}
