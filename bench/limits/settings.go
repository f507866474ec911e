package limits

import (
	"errors"
	"fmt"
	"math"
	"net"
	"strconv"
	"time"

	"tandem/bench/cluster"
	"tandem/shard"
)

// The limits of settings. A value beyond them is a typing error.
const (
	MaxUsers    = 1_000_000_000
	MaxNameSize = 15_000 // bytes: what a user has beside its name leaves so much of a body of 16 KiB
	MaxRunTime  = 30 * 24 * time.Hour
	MaxWait     = 24 * time.Hour
	MaxFaults   = 100_000
)

// CheckRange refuses a number that is not within its limits.
func CheckRange(flag string, n, least, most float64) error {
	if n >= least && n <= most {
		return nil
	}
	return fmt.Errorf("%w: %s: expected a number from %.0f to %.0f, found %v", ErrSettings, flag, least, most, n)
}

// CheckDuration refuses a time that is not within its limits.
func CheckDuration(flag string, d, least, most time.Duration) error {
	if d >= least && d <= most {
		return nil
	}
	return fmt.Errorf("%w: %s: expected a time from %v to %v, found %v", ErrSettings, flag, least, most, d)
}

// CheckClusterSize tells what is wrong with the sizes of a cluster.
func CheckClusterSize(flag string, nodes, shards int) error {
	if err := shard.CheckLayout(shard.Layout{Nodes: nodes, Shards: shards}); err != nil {
		return fmt.Errorf("%w: %s %d: %w", cluster.ErrPlan, flag, nodes, err)
	}
	return nil
}

// CheckAddress refuses an address at which nobody can listen and be found again.
func CheckAddress(flag, addr string) error {
	host, port, err := net.SplitHostPort(addr)
	if n, bad := strconv.ParseUint(port, 10, 16); err != nil || host == "" || bad != nil || n == 0 {
		return fmt.Errorf("%w: %s: expected host:port with a port from 1 to %d, found %q",
			ErrSettings, flag, math.MaxUint16, addr)
	}
	return nil
}

// MaxRate is the highest rate that can be requested, in operations per second.
const MaxRate = 1e6

// ErrSettings is the class of settings that do not fit together.
var ErrSettings = errors.New("bad settings")
