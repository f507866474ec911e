package startup

import (
	"fmt"
	"strings"

	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/store"
	"tandem/shard"
)

// openMode is how RocksDB was opened.
type openMode struct {
	lenient     bool // unreadable table files were tolerated
	compactions bool // automatic compactions are on; false if corruption is known or suspected
}

// openStore opens wiring.DB, trying the modes of shard.NextOpen in turn. suspect tells whether any copy may be
// corrupt, which disables compactions. It returns store.ErrUnreadable if every mode fails because of corruption.
func openStore(wiring *bus.Wiring, create, suspect bool) (openMode, error) {
	var err error
	for failed := 0; ; failed++ {
		lenient, ok := shard.NextOpen(failed)
		if !ok {
			return openMode{}, fmt.Errorf("%w: %w", store.ErrUnreadable, err)
		}

		mode := openMode{lenient: lenient, compactions: !suspect && !lenient}
		wiring.DB, err = store.Open(config.StoreOptions(wiring.Config),
			store.Mode{Create: create, Lenient: mode.lenient, Compactions: mode.compactions})
		if !store.IsCorruption(err) {
			return mode, err
		}
		wiring.Log.Error("the store cannot be opened as it is, because RocksDB found corruption",
			"try", failed+1, "error", err)
	}
}

// claimStore checks that the store belongs to this node, and creates the missing column families.
func claimStore(wiring *bus.Wiring) error {
	err := store.CheckLocal(wiring.DB)
	if err != nil {
		return err
	}

	want := store.Identity{Format: store.Format, Cluster: wiring.Config.Cluster, Node: wiring.Config.Name,
		Ring: strings.Join(wiring.Handshake.Names, ","), Shards: wiring.Layout.Shards}
	if config.Joins(wiring.Config) {
		want.Ring = ""
	}
	wiring.Identity, err = store.Claim(wiring.DB, want)
	if err != nil {
		return err
	}
	if err = adoptStoredNumber(wiring); err != nil {
		return err
	}

	// Create column families for the shards' initial placement only if the cluster's nodes have never changed.
	// Otherwise a replica gets its column family when it gets a role.
	var shards []int
	if mayFound(&wiring.Node) {
		shards = bus.ShardsOf(wiring.Layout, wiring.Self)
	}
	wiring.DB, err = store.AddFamilies(wiring.DB, shards)
	if err != nil {
		return err
	}

	wiring.Member, err = store.MemberID(wiring.Self, wiring.Identity)
	return err
}

// asUnusable wraps an error in store.ErrUnreadable if the error means corruption. It is used for keys that only this
// store has, such as its identity. Those cannot be restored from another node, so the whole store is unusable. Their
// writes also fail once a compaction has found corruption in a shard, which must cost only that shard.
func asUnusable(wiring *bus.Wiring, err error) error {
	if store.IsCorruption(err) && len(store.Suspects(wiring.DB, wiring.Member, err)) == 0 {
		return fmt.Errorf("%w: %w", store.ErrUnreadable, err)
	}
	return err
}

// reconcileMarks sets wiring.Marks to the corruption marks that still apply, plus one for each shard with an unreadable
// table file, and saves them. Compactions run only if no mark remains. names lists the files in the data directory.
func reconcileMarks(wiring *bus.Wiring, names []string, marks map[int]shard.Mark, mode openMode) (err error) {
	var unreadable map[int]string
	if mode.lenient {
		unreadable, err = store.UnreadableShards(wiring.DB)
		if err != nil {
			return err
		}
	}

	lost, err := store.MarksLost(wiring.DB, names)
	if err != nil {
		return err
	}
	if lost {
		wiring.Log.Error("the list of corrupt shards is missing; treating all shards as corrupt",
			"file", store.MarksName)
		marks = store.MarkAll("is gone")
	}

	wiring.Marks = store.ReconcileMarks(marks, unreadable, wiring.Member, store.FamilyIDs(wiring.DB))
	wiring.Lenient = mode.lenient
	if err = store.SaveMarks(wiring.DB, wiring.Config.Data, wiring.Marks); err != nil {
		return err
	}

	// Switching compactions on or off takes a while for each column family, so do it only if the setting changes.
	if compactions := len(wiring.Marks) == 0; compactions != mode.compactions {
		return store.SetCompactions(wiring.DB, compactions)
	}
	return nil
}
