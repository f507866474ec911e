package admission

import (
	"time"

	"tandem/shard/admit"
	"tandem/wire/proc"
)

// Hold delays the rejection of a request with the verdict admit.Hold, and reports whether the gateway then has room for
// the connection's next request. A draining gateway does not delay.
func Hold(g *Gate, draining <-chan struct{}) (hasRoom bool) {
	released := make(chan bool, 1)
	gate, first := admit.EnqueueHeld(<-g.State, released, proc.Clock())
	g.State <- gate

	if first {
		go releaseHeld(g, draining)
	}

	return <-released
}

// releaseHeld is the loop that ends holds. It runs only while requests are held.
func releaseHeld(g *Gate, draining <-chan struct{}) {
	tick := time.NewTicker(admit.ReleaseEvery)
	defer tick.Stop()

	for {
		all := false
		select {
		case <-tick.C:
		case <-draining:
			all = true
		}

		gate, released := admit.Release(<-g.State, proc.Clock(), all)
		g.State <- gate

		for _, who := range released.Who {
			who.(chan bool) <- released.HasRoom
		}
		if released.Last {
			return
		}
	}
}
