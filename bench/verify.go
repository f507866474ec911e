package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"tandem/bench/check"
	"tandem/bench/rig"
	"tandem/cli/dev"
)

// localNodes lists the default addresses of a local cluster.
const localNodes = "db-0=127.0.0.1:7400,db-1=127.0.0.1:7401,db-2=127.0.0.1:7402"

// verifyCommand is "bench verify": it compares the replicas of every shard, and their indexes with their users, and
// checks that no two users share a unique value.
type verifyCommand struct {
	Nodes string        `help:"All nodes, as comma-separated name=host:port. Once nodes have been added or drained, any current one is enough." default:"${localNodes}"`
	Wait  time.Duration `help:"How long to wait for both replicas of a shard to reach the same position, and for backfills of indexes." default:"30s"`
}

// Run prints a summary of the digests. If any replicas differ, an index is wrong or a value is shared, bench exits with
// the code that it uses for incorrect responses.
func (c verifyCommand) Run(ctx context.Context) error {
	var addrs []string
	for part := range strings.SplitSeq(c.Nodes, ",") {
		_, addr, ok := strings.Cut(strings.TrimSpace(part), "=")
		if err := dev.CheckAddress("--nodes", addr); !ok || err != nil {
			return fmt.Errorf("%w: --nodes: expected name=host:port,…, found %q", rig.ErrSettings, part)
		}
		addrs = append(addrs, addr)
	}
	if err := rig.CheckDuration("--wait", c.Wait, 0, rig.MaxWait); err != nil {
		return err
	}

	var result check.ReplicaResult
	err := rig.UnlessInterrupted(ctx, func() error {
		if _, err := check.ShardLocations(addrs); err != nil {
			dev.Warn("%v; waiting up to %v (--wait)\n", err, c.Wait)
		}
		result = check.Replicas(addrs, c.Wait)
		return result.Err
	})
	if err != nil {
		return err
	}

	_, err = fmt.Print(check.ReplicaText(result))
	if len(result.Unequal) > 0 {
		return check.Verdict{Code: check.ExitWrong, Summary: "the replicas differ"}
	}
	if len(result.Indexes.Wrong) > 0 {
		return check.Verdict{Code: check.ExitWrong, Summary: "an index differs from the users"}
	}
	if len(result.Unique.Wrong) > 0 {
		return check.Verdict{Code: check.ExitWrong, Summary: "a unique constraint does not hold, or cannot be checked"}
	}

	return err
}
