package admission

import (
	"time"

	"tandem/shard/admit"
	"tandem/wire/proc"
)

// Hold delays the rejection of a request that got the verdict admit.Hold, to slow down a client that retries without
// waiting. It reports whether, after the delay, the gateway has spare capacity for the connection's next request.
//
// A graceful shutdown does not interrupt Hold. The delayed requests are released anyway, because the load falls.
func Hold(g *Gate) (hasRoom bool) {
	released := make(chan bool, 1)
	gate, first := admit.EnqueueHeld(<-g.State, released, proc.Clock())
	g.State <- gate

	if first {
		go releaseHeld(g)
	}

	return <-released
}

// releaseHeld periodically unblocks the calls of Hold whose delay is over. It returns when no call is blocked any more.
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
