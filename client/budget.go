package client

import "context"

// budget limits the total cost of some requests in flight.
type budget struct {
	used chan struct{} // has an element for each unit in use; its capacity is the size of the budget
	asks chan ask      // served by runBudget, in order
}

// ask requests a cost from a budget. spent gets how much of it was taken, which is less only if ctx has ended.
type ask struct {
	ctx   context.Context
	cost  int
	spent chan<- int
}

// newBudget returns a budget that serves requests until life ends.
func newBudget(life context.Context, size int) budget {
	b := budget{used: make(chan struct{}, size), asks: make(chan ask)}
	go runBudget(life, b)

	return b
}

// runBudget collects the units for one request at a time. If requests collected their own, two could each hold a part
// of the budget and wait forever for the rest.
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
