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

// localNodes is where the nodes of a local cluster listen by default.
const localNodes = "db-0=127.0.0.1:7400,db-1=127.0.0.1:7401,db-2=127.0.0.1:7402"

// verifyCommand compares the replicas of every shard.
type verifyCommand struct {
	Nodes string        `help:"All nodes, name=host:port, separated by commas." default:"${localNodes}"`
	Wait  time.Duration `help:"How long both replicas of a shard may take to come to the same position." default:"30s"`
}

// Run prints the digests' sum; different replicas are wrong answers.
func (c verifyCommand) Run(e shutdown.Notice) error {
	addrs := []string{}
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
	out, d := make(chan digest.Result, 1), digest.Result{}
	go func() {
		if _, err := digest.ShardLocations(addrs); err != nil {
			cluster.Tell("bench: %v; it is waited for up to %v (--wait)\n", err, c.Wait)
		}
		out <- digest.Compare(addrs, c.Wait)
	}()
	select {
	case d = <-out:
	case <-e.Early:
		return cluster.ErrInterrupted
	}
	if d.Err != nil {
		return d.Err
	}
	_, err := fmt.Print(digest.Text(d))
	if len(d.Unequal) > 0 {
		return verdict.Verdict{Code: verdict.ExitWrong, Summary: "the replicas differ"}
	}
	return err
}
