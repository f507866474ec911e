package rig

import (
	"fmt"
	"time"

	"tandem/cli/dev"
	"tandem/shard"
)

// ErrSettings is wrapped by errors about invalid or conflicting settings.
var ErrSettings = dev.ErrSettings

// Upper bounds of settings. A larger value is most likely a typo.
const (
	MaxRate     = 1e6 // operations per second
	MaxUsers    = 1_000_000_000
	MaxNameSize = 15_000 // bytes; leaves room for the other fields in a body of 16 KiB
	MaxRunTime  = 30 * 24 * time.Hour
	MaxWait     = 24 * time.Hour
	MaxFaults   = 100_000
)

// CheckRange rejects a number outside [low, high].
func CheckRange[N int | uint64 | float64](flag string, value N, low, high float64) error {
	n := float64(value)
	if n >= low && n <= high {
		return nil
	}
	return fmt.Errorf("%w: %s: expected a number from %.0f to %.0f, found %v", ErrSettings, flag, low, high, n)
}

// CheckDuration rejects a duration outside [low, high].
func CheckDuration(flag string, d, low, high time.Duration) error {
	if d >= low && d <= high {
		return nil
	}

	return fmt.Errorf("%w: %s: expected a duration from %v to %v, found %v", ErrSettings, flag, low, high, d)
}

// CheckNodes rejects an invalid value of --nodes for a cluster with the default number of shards.
func CheckNodes(nodes int) error {
	if err := shard.CheckLayout(shard.Layout{Nodes: nodes, Shards: DefaultLayout.Shards}); err != nil {
		return fmt.Errorf("%w: --nodes %d: %w", dev.ErrPlan, nodes, err)
	}
	return nil
}
