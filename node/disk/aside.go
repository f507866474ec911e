package disk

import (
	"sync/atomic"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/space"
)

// asideWiring is what pruneAside uses. Both the pruning loop and a change of a column family call that.
type asideWiring struct {
	Ages         bus.Latest[shard.Ages]
	Aside        *atomic.Pointer[[]store.AsideCopy]
	FormerStores *atomic.Pointer[[]string]
}

func wireAside(w *bus.Wiring) asideWiring {
	return asideWiring{
		Ages:         bus.ReadOnly(w.Ages),
		Aside:        w.Aside,
		FormerStores: w.FormerStores,
	}
}

// pruneAside removes the copies that have been set aside for long enough, or whose room is needed, and publishes the
// others.
func pruneAside(node *bus.Node, db store.DB, wiring asideWiring) {
	keepFor := shard.AsideFor(int64(node.Config.PurgeWithin))
	shortfall := space.MaxSegmentBytes - space.Room(store.DiskSpace(db))

	kept, removed, err := store.PruneAsideCopies(node.Config.Data, *wiring.Ages.Load(), keepFor, shortfall)
	wiring.Aside.Store(&kept)
	stores, _ := store.AsideStores(node.Config.Data) // they only lead to a hint
	wiring.FormerStores.Store(&stores)
	if len(removed) > 0 {
		node.Log.Info("removed copies that were set aside", "paths", removed, "shortOfRoom", shortfall > 0)
	}
	if err != nil {
		node.Log.Warn("removing copies that were set aside failed", "error", err)
	}
}

// logAside logs the outcome of setting aside the data that a part deletes.
func logAside(node *bus.Node, part *store.Part, path string, err error) {
	log := node.Log.With("shard", part.Shard)
	keepFor := time.Duration(shard.AsideFor(int64(node.Config.PurgeWithin)))

	switch {
	case err != nil:
		log.Warn("a copy of a shard is dropped, and cannot be set aside", "error", err)
	case part.AsideKind == replica.Proof:
		log.Error(`the cluster has lost acknowledged writes; a copy with them is kept for "tandem-node export"`,
			"path", path)
	case part.AsideKind == replica.Leftover:
		log.Info("a leftover copy of a shard is set aside", "path", path, "for", keepFor)
	default:
		log.Warn(`a dropped copy of a shard is set aside; "tandem-node export" reads its users`, "path", path, "for", keepFor)
	}
}
