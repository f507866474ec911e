package cluster

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// takeoverLimit is how long the other nodes get to take over from a stopped one before it counts as leading alone.
const takeoverLimit = 5 * time.Second

// pollEvery is the pause between two queries while waiting for the nodes.
const pollEvery = 50 * time.Millisecond

// AwaitPruned waits until no node's WAL reaches back to the first write of a shard. From then on an empty replica is
// rebuilt from a snapshot, not from the log. It returns early, without an error, when quit is closed.
func AwaitPruned(at Site, quit <-chan struct{}) error {
	deadline := time.Now().Add(at.Limit)

	for i, addr := range at.Plan.Addrs {
		for err := checkPruned(addr); err != nil; err = checkPruned(addr) {
			if time.Now().After(deadline) {
				return fmt.Errorf("%w: %s has not pruned its WAL within %v: %w", ErrFault, at.Plan.Names[i], at.Limit, err)
			}

			select {
			case <-time.After(pollEvery):
			case <-quit:
				return nil
			}
		}
	}

	return nil
}

// checkPruned returns nil if a node's WAL has lost the first write of at least one of its shards.
func checkPruned(addr string) error {
	var held []struct{ Shard, LSN int }
	line, err := AskLine(addr, "SHARDS")
	if err == nil {
		err = json.Unmarshal([]byte(line), &held)
	}
	if err != nil {
		return fmt.Errorf("SHARDS: %w", err)
	}

	for _, h := range held {
		if h.LSN == 0 {
			continue
		}

		line, err = AskLine(addr, fmt.Sprintf("WAL %d 1 1", h.Shard))
		if err != nil {
			return fmt.Errorf("WAL: %w", err)
		}

		var entries []struct{}
		if json.Unmarshal([]byte(line), &entries) != nil || len(entries) == 0 {
			return nil
		}
	}

	return fmt.Errorf("it still has the first write of all its %d shards", len(held))
}

// Wipe stops a node and deletes its data directory. On a busy machine the node may have come to lead a shard without a
// backup just before; its data is then the only copy, so it is started again, and stopped once all are in sync.
func Wipe(at Site, node string) error {
	for deadline := time.Now().Add(at.Limit); time.Now().Before(deadline); {
		if err := at.Do(Step{Kind: FaultTerm, Node: node}); err != nil {
			return err
		}

		if awaitTakeover(at.Plan, node) {
			return os.RemoveAll(filepath.Join(at.Plan.Dir, node))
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

// awaitTakeover tells whether all other nodes come to see that a stopped node leads no shard and is in sync for none.
// From such views it cannot become a leader without being repaired first.
func awaitTakeover(p Plan, node string) bool {
	deadline := time.Now().Add(takeoverLimit)
	needed := func(v View) bool { return v.Leader == node || v.Backup == node && v.InSync }

	for i, addr := range p.Addrs {
		for p.Names[i] != node {
			var views []View
			line, err := AskLine(addr, "VIEW")
			if err == nil && json.Unmarshal([]byte(line), &views) == nil && !slices.ContainsFunc(views, needed) {
				break
			}

			if time.Now().After(deadline) {
				return false
			}
			time.Sleep(pollEvery)
		}
	}

	return true
}
