package status

import (
	"slices"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
	"tandem/shard/views"
)

// ReplicaIndex is the state of one index of a replica.
type ReplicaIndex struct {
	Progress float64 // the fraction of the users that the index has
	Ready    bool
	Slot     shard.Index
}

// describeIndexes sets the fields of a replica's status that are about its indexes.
func describeIndexes(entry *Replica, info *bus.ReplicaInfo, enabled index.Enabled) {
	entry.IndexFaults = info.Indexes.Faults

	// Report no progress while a replica is corrupt or being rebuilt in place. During such a rebuild its indexes count as
	// complete, although they have only the users that have arrived so far.
	r := &info.State
	hasUsers := r.Damage.Reason == "" && r.Backing.Receiving != replica.InPlaceSnapshot && r.Log.Wiping == 0

	entry.Indexes = map[string]ReplicaIndex{}
	for i := range index.Slots {
		built := ReplicaIndex{Slot: i}
		if hasUsers {
			built.Progress = float64(max(0, info.Indexes.Progress[i])) / index.Complete
			built.Ready = index.Has(info.Indexes.Ready, i)
		}
		if name := index.NameOf(&info.Indexes.Fields, i); name != "" {
			entry.Indexes[name] = built
		}
	}

	for i := range index.Slots {
		if name := index.NameOf(&enabled.Fields, i); index.Has(enabled.Set, i) && !entry.Indexes[name].Ready {
			if entry.Building == nil {
				entry.Building = map[string]float64{}
			}
			entry.Building[name] = entry.Indexes[name].Progress
		}
	}
}

// IndexNames returns email and group, and then the field indexes that the cluster or one of some replicas has.
func IndexNames(state *views.State, replicas []Replica) []string {
	fields := index.FieldNames(state.IndexedFields)
	for _, r := range replicas {
		for name := range r.Indexes {
			if index.IsField(name) {
				fields = append(fields, name)
			}
		}
	}
	slices.Sort(fields)

	return slices.Concat(shard.IndexNames[:], slices.Compact(fields))
}
