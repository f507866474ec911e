package load

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"time"

	"tandem/bench/httpload"
	"tandem/bench/rig"
	"tandem/cli/dev"
)

// Throughput is the result of ClosedLoop.
type Throughput struct {
	Rate     float64 // successful requests per second
	Rejected uint64
}

// ClosedLoop keeps one request in flight on each connection to a local cluster. vary appends request number n to b.
func ClosedLoop(ctx context.Context, plan dev.Plan, connections int, duration time.Duration,
	vary func(b []byte, n uint64) []byte) (Throughput, error) {
	// Writes are cheaper while a backup replica is not in sync, which would inflate the result.
	if err := rig.AwaitSync(ctx, plan.Addrs, dev.StartLimit); err != nil {
		return Throughput{}, err
	}

	result, err := httpload.Run(httpload.Load{Addr: netip.MustParseAddrPort(plan.HTTP), Connections: connections,
		Duration: duration, Budget: FillTimeout, Timeout: FillTimeout, Stop: ctx.Done(), Vary: vary})

	switch {
	case ctx.Err() != nil:
		return Throughput{}, dev.ErrInterrupted
	case err != nil:
		return Throughput{}, err
	case result.Failed > 0 || result.Good == 0:
		return Throughput{}, fmt.Errorf("%d requests succeeded, %d were rejected and %d failed: %s", result.Good,
			result.Rejected, result.Failed, cmp.Or(result.Failure, "raise --duration"))
	}

	return Throughput{Rate: float64(result.Good) / duration.Seconds(), Rejected: result.Rejected}, nil
}
