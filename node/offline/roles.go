package offline

import (
	"fmt"
	"io"
	"slices"

	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/views"
	"tandem/wire"
)

// shardRoles holds a node's last known roles, by shard. The slices are nil if the views are missing or unreadable.
type shardRoles struct {
	ledAlone []bool // the node led the shard with neither an in-sync backup nor a witness
	foreign  []bool // the node was neither leader nor backup, so any copy here is incomplete or about to be dropped

	witness      []int // the shards of which the node was the witness
	ledWitnessed []int // the shards that the node led with a witness
}

// readViews reports whether the store has joined the cluster, and returns the node's roles in the last saved views.
// Roles that cannot be read are left unknown. That is no error: this command is meant for corrupt stores.
func readViews(d dataDir, out io.Writer) (joined bool, roles shardRoles, err error) {
	if !store.HasRaft(d.db) {
		return false, roles, nil
	}

	saved, err := store.ReadRaftState(d.db)
	switch {
	case store.IsDiskError(err):
		return false, roles, err
	case err != nil:
		fmt.Fprintln(out, "Raft's saved state is corrupt; the store will rejoin when it starts:", err)
		return true, roles, nil
	case len(saved) == 0:
		return false, roles, nil
	}

	node := store.NodeNumber(d.identity)
	if node == shard.NoNode {
		return true, roles, nil
	}
	layout := views.SavedLayout(saved, d.identity.Shards)
	noBackup, err := views.LedAlone(saved, layout, node, views.EntryRules)
	if err != nil {
		return true, roles, nil
	}
	roles.ledAlone = noBackup // if the views cannot be loaded below, no shard is known to have a witness

	process := views.Process{Member: shard.PlaceholderMember(node, 0), Least: wire.Least, Most: wire.Most,
		Rules: views.EntryRules}
	service, err := views.Load(process, layout, views.DefaultTiming, saved, 0)
	if err != nil {
		return true, roles, nil
	}

	state, _, _ := views.LastState(service) // after an error the state has no views
	return true, rolesIn(state.Views, node, noBackup), nil
}

// rolesIn returns a node's roles in the views last. noBackup[s] is true if the node led shard s without an in-sync
// backup. It led such a shard alone unless the view has a witness.
func rolesIn(last []shard.View, node int, noBackup []bool) shardRoles {
	roles := shardRoles{ledAlone: slices.Clone(noBackup)}

	for s, v := range last {
		roles.foreign = append(roles.foreign, !shard.HasRole(v, node))

		switch {
		case shard.IsWitness(v, node):
			roles.witness = append(roles.witness, s)
		case shard.Witnessed(v) && v.Leader == node:
			roles.ledWitnessed = append(roles.ledWitnessed, s)
			roles.ledAlone[s] = false
		}
	}

	return roles
}
