package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"time"

	"tandem/cli/dev"
	"tandem/internal/host"
	"tandem/wire/textapi"
)

// takeoverLimit is how long the other nodes get to take over from a stopped one.
const takeoverLimit = 5 * time.Second

// AwaitPruned waits until every node has pruned the first write of at least one shard from its WAL. From then on, an
// empty replica of such a shard is rebuilt from a snapshot instead of the WAL. AwaitPruned returns early, without an
// error, when ctx ends.
func AwaitPruned(ctx context.Context, at Site) error {
	deadline := time.Now().Add(at.Limit)

	for i, addr := range at.Plan.Addrs {
		for err := checkPruned(addr); err != nil; err = checkPruned(addr) {
			if time.Now().After(deadline) {
				return fmt.Errorf("%w: %s has not pruned its WAL within %v: %w", ErrFault, at.Plan.Names[i], at.Limit, err)
			}

			if !host.Sleep(ctx, dev.PollInterval) {
				return nil
			}
		}
	}

	return nil
}

// checkPruned returns nil if a node's WAL no longer contains the first write of at least one of its shards.
func checkPruned(addr string) error {
	replicas, err := dev.QueryJSON[[]textapi.Replica](addr, "SHARDS")
	if err != nil {
		return fmt.Errorf("query SHARDS: %w", err)
	}

	for _, r := range replicas {
		if r.LSN == 0 {
			continue
		}

		line, err := dev.Query(addr, fmt.Sprintf("WAL %d 1 1", r.Shard))
		if err != nil {
			return fmt.Errorf("query WAL: %w", err)
		}

		var entries []struct{}
		if json.Unmarshal([]byte(line), &entries) != nil || len(entries) == 0 {
			return nil
		}
	}

	return fmt.Errorf("a wiped node would be rebuilt from the WAL, not from a snapshot as this trial requires: the "+
		"WAL still contains the first write of each of the node's %d shards", len(replicas))
}

// Wipe stops a node and deletes its data directory. On a busy machine the node may have just started leading a shard
// without a backup, and then has the only current copy. In that case Wipe restarts the node, and tries again once the
// cluster is in sync.
func Wipe(at Site, node string) error {
	for deadline := time.Now().Add(at.Limit); time.Now().Before(deadline); {
		if err := at.Do(Step{Kind: FaultTerm, Node: node}); err != nil {
			return err
		}

		if AwaitTakeover(at.Plan, node) {
			return DeleteData(at.Plan, node)
		}

		if err := at.Do(Step{Kind: FaultStart, Node: node}); err != nil {
			return err
		}
		if err := AwaitSync(at.Plan.Addrs, at.Limit); err != nil {
			return err
		}
	}

	return fmt.Errorf("%w: the other nodes did not take over from %s within %v", ErrFault, node, at.Limit)
}

// AwaitTakeover waits until all other nodes see that a stopped node is neither the leader nor the in-sync backup of
// any shard, and reports whether that happened in time. The node then cannot lead again until it has been repaired.
func AwaitTakeover(p dev.Plan, node string) bool {
	deadline := time.Now().Add(takeoverLimit)
	needed := func(v View) bool { return v.Leader == node || v.Backup == node && v.InSync }

	for i, addr := range p.Addrs {
		for p.Names[i] != node {
			views, err := dev.QueryJSON[[]View](addr, "VIEW")
			if err == nil && !slices.ContainsFunc(views, needed) {
				break
			}

			if time.Now().After(deadline) {
				return false
			}
			time.Sleep(dev.PollInterval)
		}
	}

	return true
}

// DeleteData deletes the data directory of a stopped node.
func DeleteData(p dev.Plan, node string) error { return os.RemoveAll(dev.DataDir(p, node)) }
