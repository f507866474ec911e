package admin

import (
	"tandem/internal/capability"
	"tandem/node/bus"
	"tandem/node/status"
	"tandem/node/store"
	"tandem/shard/index"
	"tandem/shard/views"
	"tandem/wire/textapi"
)

// The errors for creating an index while the cluster's protocol version is too old for it.
const (
	noIndexesYet = "indexes need protocol 4, but the cluster still runs protocol 3; protocol 4 becomes active ten " +
		"minutes after the last node was upgraded or started"
	noFieldIndexesYet  = "an index on a field other than email and group needs protocol 9" + becomesActive
	noNestedIndexesYet = "an index on a nested attribute needs protocol 10" + becomesActive
)

func handleIndexList(wiring *bus.Wiring, _ []string) any {
	report := bus.InspectViews(&wiring.Peers)
	if !report.Learnt {
		return ErrorResponse{notLearnt, "a retry on another node"}
	}

	replicas := status.Replicas(&wiring.Node, &wiring.Replicas)
	list := textapi.IndexList{Revision: report.State.IndexRevision}
	if report.State.Version < capability.Indexes {
		list.Unsupported = noIndexesYet
	}
	if report.State.Version < capability.FieldIndexes {
		list.FieldsUnsupported = noFieldIndexesYet
	}
	if report.State.Version < capability.NestedIndexes {
		list.NestedUnsupported = noNestedIndexesYet
	}

	for _, name := range status.IndexNames(&report.State, replicas) {
		entry := textapi.Index{Name: name, Enabled: views.HasIndex(&report.State, name), Replicas: []textapi.IndexReplica{}}

		for _, r := range replicas {
			built, exists := r.Indexes[name]
			described := textapi.IndexReplica{Shard: r.Shard, Leads: r.State.View.Leader == wiring.Self,
				Progress: built.Progress, Ready: built.Ready, Users: r.Users}
			if exists {
				described.Bytes = store.IndexBytes(wiring.DB, r.Shard, built.Slot)
			}
			if r.State.Known {
				entry.Replicas = append(entry.Replicas, described)
			}
		}
		list.Indexes = append(list.Indexes, entry)
	}

	return list
}

// stepIndex is the changeStep of an index.
func stepIndex(first, now *views.State, name string, create bool) ([]byte, *textapi.IndexResult) {
	isField := index.IsField(name)
	had := views.HasIndex(first, name)
	isTooNew := first.Version < index.Since(name)
	_, fits := index.WithField(now.IndexedFields, name)

	switch {
	case !create && (first.IndexRevision == 0 || isTooNew):
		// No such index has ever existed, so there is nothing to drop. Proposing the drop would need a newer format.
		return nil, &textapi.IndexResult{Revision: first.IndexRevision}
	case isTooNew && index.IsNested(name):
		return nil, &textapi.IndexResult{Code: textapi.Refused, Error: noNestedIndexesYet}
	case isTooNew && isField:
		return nil, &textapi.IndexResult{Code: textapi.Refused, Error: noFieldIndexesYet}
	case isTooNew:
		return nil, &textapi.IndexResult{Code: textapi.Refused, Error: noIndexesYet}
	case now.IndexRevision > first.IndexRevision && views.HasIndex(now, name) == create: // it has taken effect
		return nil, &textapi.IndexResult{Revision: now.IndexRevision, Changed: had != create}
	case isField && create && !fits:
		return nil, &textapi.IndexResult{Code: textapi.Refused, Error: index.ErrTooManyFields.Error() + "; drop one first"}
	}

	return views.IndexEntry(now.IndexRevision, name, create), nil
}
