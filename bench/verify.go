package main

import (
	"fmt"
	"strings"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/digest"
	"tandem/bench/limits"
	"tandem/bench/shutdown"
	"tandem/bench/verdict"
)

// localNodes lists the default addresses of a local cluster.
const localNodes = "db-0=127.0.0.1:7400,db-1=127.0.0.1:7401,db-2=127.0.0.1:7402"

// verifyCommand is "bench verify": it compares the replicas of every shard, and their indexes with their users.
type verifyCommand struct {
	Nodes string        `help:"All nodes, as comma-separated name=host:port. Once nodes have been added or drained, any current one is enough." default:"${localNodes}"`
	Wait  time.Duration `help:"How long to wait for both replicas of a shard to reach the same position, and for backfills of indexes." default:"30s"`
}

// Run prints a summary of the digests. If any replicas differ or an index is wrong, bench exits with the code that it
// uses for incorrect responses.
func (c verifyCommand) Run(notice shutdown.Notice) error {
	var addrs []string
	for part := range strings.SplitSeq(c.Nodes, ",") {
		_, addr, ok := strings.Cut(strings.TrimSpace(part), "=")
		if err := limits.CheckAddress("--nodes", addr); !ok || err != nil {
			return fmt.Errorf("%w: --nodes: expected name=host:port,…, found %q", limits.ErrSettings, part)
		}
		addrs = append(addrs, addr)
	}
	if err := limits.CheckDuration("--wait", c.Wait, 0, limits.MaxWait); err != nil {
		return err
	}

	done := make(chan digest.Result, 1)
	go func() {
		if _, err := digest.ShardLocations(addrs); err != nil {
			cluster.Warn("%v; waiting up to %v (--wait)\n", err, c.Wait)
		}
		done <- digest.Compare(addrs, c.Wait)
	}()

	var result digest.Result
	select {
	case result = <-done:
	case <-notice.Early:
		return cluster.ErrInterrupted
	}
	if result.Err != nil {
		return result.Err
	}

	_, err := fmt.Print(digest.Text(result))
	if len(result.Unequal) > 0 {
		return verdict.Verdict{Code: verdict.ExitWrong, Summary: "the replicas differ"}
	}
	if len(result.Indexes.Wrong) > 0 {
		return verdict.Verdict{Code: verdict.ExitWrong, Summary: "an index differs from the users"}
	}

	return err
}
