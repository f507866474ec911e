package disk

import (
	"slices"
	"sync/atomic"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/space"
)

// asideWiring is what the pruning of dropped copies uses. Both the pruning loop and a change of a column family prune.
type asideWiring struct {
	Ages         bus.Latest[shard.Ages]
	Answers      bus.Latest[map[string]replica.LeaderAnswer]
	Purged       bus.Latest[[]string]
	Aside        *atomic.Pointer[[]store.AsideCopy]
	FormerStores *atomic.Pointer[[]string]
}

func wireAside(w *bus.Wiring) asideWiring {
	return asideWiring{
		Ages:         bus.ReadOnly(w.Ages),
		Answers:      bus.ReadOnly(w.Answers),
		Purged:       bus.ReadOnly(w.Purges.Copies),
		Aside:        w.Aside,
		FormerStores: w.FormerStores,
	}
}

// asidePruning returns what now decides the fate of the dropped copies.
func asidePruning(node *bus.Node, db store.DB, wiring asideWiring) store.AsidePruning {
	return store.AsidePruning{
		Dir:       node.Config.Data,
		Answers:   *wiring.Answers.Load(),
		Known:     *wiring.Aside.Load(),
		Clock:     host.Clock,
		Ages:      *wiring.Ages.Load(),
		KeepFor:   shard.AsideFor(int64(node.Config.PurgeWithin)),
		Purged:    *wiring.Purged.Load(),
		Shortfall: space.MaxSegmentBytes - space.Room(store.DiskSpace(db)),
	}
}

// publishAside publishes the dropped copies that a pruning has kept, and logs what else it did.
func publishAside(node *bus.Node, wiring asideWiring, pruned store.PrunedCopies) {
	known := *wiring.Aside.Swap(&pruned.Kept)
	stores, _ := store.AsideStores(node.Config.Data) // they only lead to a hint
	wiring.FormerStores.Store(&stores)

	for _, c := range pruned.Kept {
		isKnown := slices.ContainsFunc(known, func(k store.AsideCopy) bool { return k.Path == c.Path })
		if c.Kind == replica.Proof && !isKnown {
			node.Log.Error(`the cluster has lost acknowledged writes; a copy with them is kept for "tandem-node export"`,
				"shard", c.Shard, "path", c.Path)
		}
	}
	if len(pruned.Removed) > 0 {
		node.Log.Info("removed copies that were set aside", "paths", pruned.Removed, "shortOfRoom", pruned.ShortOfRoom)
	}
	if pruned.Err != nil {
		node.Log.Warn("removing copies that were set aside failed", "error", pruned.Err)
	}
}

// logAside logs the outcome of setting aside the data that a part deletes.
func logAside(node *bus.Node, part *store.Part, path string, err error) {
	log := node.Log.With("shard", part.Shard)
	keepFor := time.Duration(shard.AsideFor(int64(node.Config.PurgeWithin)))

	switch {
	case err != nil:
		log.Warn("a copy of a shard is dropped, and cannot be set aside", "error", err)
	case part.AsideKind == replica.Proof: // publishAside reports it
	case part.AsideKind == replica.Leftover:
		log.Info("a leftover copy of a shard is set aside", "path", path, "for", keepFor)
	default:
		log.Warn(`a dropped copy of a shard is set aside; "tandem-node export" reads its users`, "path", path, "for", keepFor)
	}
}
