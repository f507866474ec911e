package replica

import "tandem/shard"

// decideErasure returns the entry of an erasure, or its rejection while the user exists (rule R115).
func decideErasure(r *State, e *Event, current *shard.Record) shard.Entry {
	id := shard.ErasureID(shard.Position{Epoch: r.View.Epoch, LSN: r.Leading.Sequenced + 1})

	switch {
	case e.Change.Email != "":
		return shard.Entry{Result: shard.Created, ID: id, Name: e.Change.ID, Email: e.Change.Email}
	case current.ID != "":
		return shard.Entry{Result: shard.Exists}
	}

	return shard.Entry{Result: shard.Created, ID: id, Name: shard.ErasureHash(e.Change.ID), Replaced: e.Change.ID}
}
