package migrate

import (
	"cmp"
	"encoding/json"
	"fmt"

	"tandem/internal/proc"
	"tandem/node/store"
	"tandem/shard"
)

// Keys of the default column family.
const (
	identityKey     = "facts"
	startCounterKey = "life" // format 2's count of process starts; format 5 uses another key
)

// oldIdentity is the identity of a data directory in format 2.
type oldIdentity struct {
	Format  int    `json:"format"`
	Cluster string `json:"cluster"`
	Node    string `json:"node"`
	Nodes   int    `json:"nodes"`
	Shards  int    `json:"shards"`
	Store   string `json:"store"`
}

// readIdentity reads the identity of a database of format 2.
func readIdentity(db database) (oldIdentity, error) {
	var old oldIdentity
	value, err := get(db, defaultFamily, identityKey)
	if err != nil {
		return old, err
	}

	if err := json.Unmarshal(value, &old); err != nil || old.Format != store.MigratableFormat {
		return old, fmt.Errorf("%w: expected the data directory's identity record in format %d, found %q", ErrCorrupt,
			store.MigratableFormat, value)
	}

	return old, shard.CheckLayout(shard.Layout{Nodes: old.Nodes, Shards: old.Shards})
}

// findPosition returns the node's position in the ring and the shards that it holds. Format 2 does not record the
// position, so it is inferred from the shards in the database: each position has a different set of shards.
func findPosition(db database, layout shard.Layout) (position int, held []int, err error) {
	for position := range layout.Nodes {
		held := []int{}
		matches := true
		for s := range layout.Shards {
			first, second := shard.Pair(layout, s)
			holds := first == position || second == position
			if holds {
				held = append(held, s)
			}
			matches = matches && holds == (db.families[fmt.Sprintf(shardFamily, s)] != nil)
		}

		if matches && db.families[raftFamily] != nil {
			return position, held, nil
		}
	}

	return 0, nil, fmt.Errorf("%w: its shards match none of the %d nodes, probably because a start was "+
		"interrupted: start and stop the older program on this directory once, then migrate it",
		store.ErrDataDir, layout.Nodes)
}

// convertIdentity returns the new identity. It rejects node and cluster names that were valid in format 2 but
// no longer are; o.Node and o.Cluster can supply new names.
func convertIdentity(old oldIdentity, position int, o Options) (store.Identity, error) {
	node := cmp.Or(o.Node, old.Node)
	cluster := cmp.Or(o.Cluster, old.Cluster)
	if err := cmp.Or(proc.CheckName("--name", node), proc.CheckName("--cluster", cluster)); err != nil {
		return store.Identity{}, fmt.Errorf("%w: pass a valid name with that flag, and use that name to start the "+
			"cluster", err)
	}

	names := make([]string, old.Nodes)
	names[position] = node

	return store.Identity{
		Format:  store.NewestFormat,
		Cluster: cluster,
		Node:    node,
		Ring:    store.PartialRing(names, node),
		Shards:  old.Shards,
		Store:   old.Store,
	}, nil
}
