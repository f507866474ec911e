package disk

import (
	"errors"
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

// asideWiring is what pruneAside uses. Both the pruning loop and a change of a column family call that.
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

// pruneAside removes the dropped copies whose time has ended or whose room is needed, if the cluster can do without
// them, and publishes the others.
func pruneAside(node *bus.Node, db store.DB, wiring asideWiring) {
	pruning := store.AsidePruning{
		Answers:   *wiring.Answers.Load(),
		Clock:     host.Clock,
		Ages:      *wiring.Ages.Load(),
		KeepFor:   shard.AsideFor(int64(node.Config.PurgeWithin)),
		Purged:    *wiring.Purged.Load(),
		Shortfall: space.MaxSegmentBytes - space.Room(store.DiskSpace(db)),
	}

	copies, listErr := store.AsideCopies(node.Config.Data)
	kept, removed, err := store.PruneAsideCopies(copies, pruning)
	known := *wiring.Aside.Swap(&kept)
	stores, _ := store.AsideStores(node.Config.Data) // they only lead to a hint
	wiring.FormerStores.Store(&stores)

	for _, c := range kept {
		isKnown := slices.ContainsFunc(known, func(k store.AsideCopy) bool { return k.Path == c.Path })
		if c.Kind == replica.Proof && !isKnown {
			node.Log.Error(`the cluster has lost acknowledged writes; a copy with them is kept for "tandem-node export"`,
				"shard", c.Shard, "path", c.Path)
		}
	}
	if len(removed) > 0 {
		node.Log.Info("removed copies that were set aside", "paths", removed, "shortOfRoom", pruning.Shortfall > 0)
	}
	if err := errors.Join(listErr, err); err != nil {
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
	case part.AsideKind == replica.Proof: // pruneAside reports it
	case part.AsideKind == replica.Leftover:
		log.Info("a leftover copy of a shard is set aside", "path", path, "for", keepFor)
	default:
		log.Warn(`a dropped copy of a shard is set aside; "tandem-node export" reads its users`, "path", path, "for", keepFor)
	}
}
