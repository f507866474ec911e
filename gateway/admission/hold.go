package admission

import (
	"time"

	"tandem/shard/admit"
	"tandem/wire/proc"
)

// Hold delays the rejection of a request with the verdict admit.Hold, and reports whether the gateway then has room for
// the connection's next request. Holds continue during a drain, and end when it has stopped the load.
func Hold(g *Gate) (hasRoom bool) {
	released := make(chan bool, 1)
	gate, first := admit.EnqueueHeld(<-g.State, released, proc.Clock())
	g.State <- gate

	if first {
		go releaseHeld(g)
	}

	return <-released
}

// releaseHeld is the loop that ends holds. It runs only while requests are held.
func releaseHeld(g *Gate) {
	tick := time.NewTicker(admit.ReleaseEvery)
	defer tick.Stop()

	for range tick.C {
		gate, released := admit.Release(<-g.State, proc.Clock())
		g.State <- gate

		for _, who := range released.Who {
			who.(chan bool) <- released.HasRoom
		}
		if released.Last {
			return
		}
	}
}
