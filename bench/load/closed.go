package load

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/httpload"
	"tandem/bench/rig"
	"tandem/internal/cli/dev"
)

// MaxBusy is the largest share of the time for which the load generator may be busy. Above it, the generator rather
// than the cluster may have limited the throughput.
const MaxBusy = 0.9

// Throughput is the result of ClosedLoop.
type Throughput struct {
	Rate     float64 // successful requests per second
	CPU      float64 // µs of CPU time per successful request, for the nodes and the gateway together
	Busy     float64 // the share of the time in which the load generator was busy
	Rejected uint64
}

// ClosedLoop keeps one request in flight on each connection to a local cluster. vary appends request number n to b.
func ClosedLoop(ctx context.Context, plan dev.Plan, connections int, duration time.Duration,
	vary func(b []byte, n uint64) []byte) (Throughput, error) {
	// Writes are cheaper while a backup replica is not in sync, which would inflate the result.
	if err := rig.AwaitSync(ctx, plan.Addrs, dev.StartLimit); err != nil {
		return Throughput{}, err
	}

	cpu := cluster.CPUTime(plan.Dir)
	result, err := httpload.Run(httpload.Load{Addr: netip.MustParseAddrPort(plan.HTTP), Connections: connections,
		Duration: duration, Budget: FillTimeout, Timeout: FillTimeout, Stop: ctx.Done(), Vary: vary})
	cpu = cluster.CPUTime(plan.Dir) - cpu

	switch {
	case ctx.Err() != nil:
		return Throughput{}, dev.ErrInterrupted
	case err != nil:
		return Throughput{}, err
	case result.Failed > 0 || result.Good == 0:
		return Throughput{}, fmt.Errorf("%d requests succeeded, %d were rejected and %d failed: %s", result.Good,
			result.Rejected, result.Failed, cmp.Or(result.Failure, "raise --duration"))
	}

	return Throughput{Rate: float64(result.Good) / duration.Seconds(), Busy: result.Busy, Rejected: result.Rejected,
		CPU: float64(cpu.Microseconds()) / float64(result.Acknowledged)}, nil
}

// CheckClosedLoops validates the flags of a command that compares closed loops.
func CheckClosedLoops(rounds int, duration time.Duration, connections int, records uint64, nodes int) error {
	_, _, connectionsErr := rig.Connections(connections, rig.BaseFiles)
	return cmp.Or(
		rig.CheckRange("--rounds", rounds, 1, 1000),
		rig.CheckDuration("--duration", duration, httpload.SlotWidth, 10*time.Minute),
		rig.CheckRange("--connections", connections, 1, rig.MaxUsers),
		rig.CheckRange("--records", records, 1, rig.MaxUsers),
		rig.CheckNodes(nodes),
		connectionsErr)
}
