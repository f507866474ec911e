package admin

import (
	"slices"
	"time"

	"tandem/internal/capability"
	"tandem/node/bus"
	"tandem/node/status"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
	"tandem/shard/unique"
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

// Compressing a sample is bulk work, which a watched status starts on all nodes at once. Its pauses end well before the
// gateway gives up.
const (
	sampleStep     = 2 * time.Millisecond
	samplePacedFor = 700 * time.Millisecond
)

// What a sampler takes its argument for.
const (
	asConstraint = true
	asIndex      = false
)

// sampler returns the handler that measures the sizes of a sample of users. It takes the first users of each local
// replica in turn, until the sample is large enough. Its argument, if any, counts as a constraint if addsUnique is set,
// and otherwise as an index.
func sampler(check func(name string) error, addsUnique bool) func(*bus.Wiring, []string) any {
	return func(wiring *bus.Wiring, args []string) any {
		state := bus.InspectViews(&wiring.Peers).State
		constraints := slices.Clone(state.Constraints.List)
		names := append(index.FieldNames(state.IndexedFields), shard.IndexNames[:]...)
		for _, name := range args {
			switch err := check(name); {
			case err != nil:
				return ErrorResponse{Error: err.Error()}
			case addsUnique:
				constraints = append(constraints, shard.Constraint{Field: name})
			case index.IsField(name):
				names = append(names, name)
			}
		}

		var sample store.Sample
		for _, info := range bus.InspectReplicas(&wiring.Replicas) {
			if !replica.CanIndex(&info.State) || store.SampleIsFull(&sample) {
				continue
			}

			scanned := bus.OpenScan(&wiring.Replicas, info.State.Shard, bus.ScanBackfill)
			err := store.AddToSample(&sample, scanned.Scan)
			store.CloseScan(scanned.Scan)
			if err != nil {
				return ErrorResponse{err.Error(), "a retry on another node"}
			}
		}

		began, rested := time.Now(), time.Now()
		yield := func() {
			if worked := time.Since(rested); worked >= sampleStep && time.Since(began) < samplePacedFor {
				time.Sleep(max(worked, bus.BulkPause(bus.ReadOnly(wiring.CPU), worked)))
				rested = time.Now()
			}
		}

		response := textapi.IndexSample{Users: uint64(len(sample.Users)), JSON: sample.JSON,
			Stored: store.TableBytes(sample.Users, 1, yield), Indexes: map[string]uint64{}, Exempt: map[string]uint64{},
			Further: map[string]uint64{}}

		users := store.SampledUsers(&sample)
		for _, name := range names {
			built, slot := index.Alone(name)
			built.Sparse = index.SparseSlots(&built.Fields, state.Version)
			records := store.IndexRecords(index.Derive(&built, wiring.Layout, users, nil))
			response.Indexes[name] = store.TableBytes(records, store.FilterEntries(slot), yield)
		}
		for i, c := range constraints {
			response.Exempt[c.Field] = response.Users
			delete(response.Further, c.Field) // args may repeat a constraint
			for _, user := range users {
				values := unique.Gained(constraints[i:i+1], &shard.Record{}, &user)
				response.Exempt[c.Field] -= uint64(min(len(values), 1))
				if len(values) > 1 {
					response.Further[c.Field] += uint64(len(values) - 1)
				}
			}
		}

		return response
	}
}

// changeStep returns the entry to propose for a change, or its result once there is one. first is the cluster state
// when the command began.
type changeStep func(first, now *views.State, name string, create bool) ([]byte, *textapi.IndexResult)

// The values of changer's parameter create.
const (
	toCreate = true
	toDrop   = false
)

// changer returns the handler that creates or drops an index, a constraint or a private attribute. The handler proposes
// the change until a newer cluster state shows it. It does so even if nothing seems to need a change, because this
// node's copy of the cluster state may be outdated.
func changer(check func(name string) error, step changeStep, create bool) func(*bus.Wiring, []string) any {
	return func(wiring *bus.Wiring, args []string) any {
		if err := check(args[0]); err != nil {
			return textapi.IndexResult{Code: textapi.Invalid, Error: err.Error()}
		}

		first, ok := awaitMajority(wiring)
		if !ok {
			return textapi.IndexResult{Code: textapi.Unavailable, Error: wiring.Config.Name + noMajority}
		}

		for deadline := time.Now().Add(textapi.ChangeTimeout); time.Now().Before(deadline); time.Sleep(proposeEvery) {
			now := wiring.State.Load()
			if bus.IsFounding(&wiring.Node, &first.State) { // the change would take the place of one from --indexes
				first.State = *now
				continue
			}

			entry, result := step(&first.State, now, args[0], create)
			if result != nil && result.Code == textapi.Refused && views.AwaitsVersion(&first.State, wiring.FirstVersion) {
				first.State = *now // the change may only need the version that the new cluster is about to activate
				continue
			}
			if result != nil {
				return *result
			}
			bus.Offer(wiring.Views.Entries, entry)
		}

		return textapi.IndexResult{Code: textapi.Uncertain, Error: notAgreed()}
	}
}

func stepIndex(first, now *views.State, name string, create bool) ([]byte, *textapi.IndexResult) {
	isField, had := index.IsField(name), views.HasIndex(first, name)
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
	case now.IndexRevision > first.IndexRevision && views.HasIndex(now, name) == create:
		return nil, &textapi.IndexResult{Revision: now.IndexRevision, Changed: had != create}
	case isField && create && !fits:
		return nil, &textapi.IndexResult{Code: textapi.Refused, Error: index.ErrTooManyFields.Error() + "; drop one first"}
	}

	return views.IndexEntry(now.IndexRevision, name, create), nil
}
