package admin

import (
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/node/status"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/unique"
	"tandem/shard/views"
	"tandem/wire/textapi"
)

// noIndexesYet is the error for creating an index while the cluster's protocol version is too old for indexes.
const noIndexesYet = "indexes need protocol 4, but the cluster still runs protocol 3; protocol 4 becomes active ten " +
	"minutes after the last node was upgraded or started"

func handleIndexList(wiring *bus.Wiring, _ []string) any {
	report := bus.InspectViews(&wiring.Peers)
	if !report.Learnt {
		return ErrorResponse{notLearnt, "a retry on another node"}
	}

	replicas := status.Replicas(&wiring.Node, &wiring.Replicas)
	list := textapi.IndexList{Revision: report.State.IndexRevision}
	if report.State.Version < shard.IndexesSince {
		list.Unsupported = noIndexesYet
	}

	for i := range shard.NumIndexes {
		entry := textapi.Index{Name: shard.IndexNames[i], Enabled: shard.HasIndex(report.State.Indexes, i),
			Replicas: []textapi.IndexReplica{}}

		for _, r := range replicas {
			if r.State.Known {
				entry.Replicas = append(entry.Replicas, textapi.IndexReplica{Shard: r.Shard,
					Leads: r.State.View.Leader == wiring.Self, Progress: r.Indexes[i].Progress, Ready: r.Indexes[i].Ready,
					Users: r.Users, Bytes: store.IndexBytes(wiring.DB, r.Shard, i)})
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

// handleIndexSample measures the sizes of a sample of users. It takes the first users of each local replica in turn,
// until the sample is large enough. The fields in args count as unique.
func handleIndexSample(wiring *bus.Wiring, args []string) any {
	constraints := slices.Clone(bus.InspectViews(&wiring.Peers).State.Constraints.List)
	for _, field := range args {
		if err := shard.CheckConstraint(field); err != nil {
			return ErrorResponse{Error: err.Error()}
		}
		constraints = append(constraints, shard.Constraint{Field: field})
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
			time.Sleep(max(worked, bus.BulkPause(&wiring.Node, worked)))
			rested = time.Now()
		}
	}

	response := textapi.IndexSample{Users: uint64(len(sample.Users)), JSON: sample.JSON,
		Stored: store.TableBytes(sample.Users, 1, yield), Indexes: map[string]uint64{}, Exempt: map[string]uint64{},
		Further: map[string]uint64{}}
	for i, name := range shard.IndexNames {
		response.Indexes[name] = store.TableBytes(sample.Indexes[i], store.FilterEntries[i], yield)
	}
	for i, c := range constraints {
		response.Exempt[c.Field] = response.Users
		delete(response.Further, c.Field) // args may repeat a constraint
		for _, record := range sample.Users {
			user, _ := store.DecodeValue(record.Value) // AddToSample has checked it
			values := unique.Gained(constraints[i:i+1], &shard.Record{}, &user)
			response.Exempt[c.Field] -= uint64(min(len(values), 1))
			if len(values) > 1 {
				response.Further[c.Field] += uint64(len(values) - 1)
			}
		}
	}

	return response
}

// changeStep returns the entry to propose for a change, or its result once there is one. first is the cluster state
// when the command began.
type changeStep func(first, now *views.State, name string, create bool) ([]byte, *textapi.IndexResult)

// changer returns the handler that creates or drops an index or a constraint. The handler proposes the change until a
// newer cluster state shows it. It does so even if nothing seems to need a change, because this node's copy of the
// cluster state may be outdated.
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

func stepIndex(first, now *views.State, name string, create bool) (_ []byte, result *textapi.IndexResult) {
	i, _ := shard.ParseIndex(name) // the handler has checked it
	switch {
	case !create && first.IndexRevision == 0:
		// No index has ever existed, so there is nothing to drop. Proposing the drop would needlessly convert the data
		// directories to the format for indexes.
		result = &textapi.IndexResult{}
	case first.Version < shard.IndexesSince:
		result = &textapi.IndexResult{Code: textapi.Refused, Error: noIndexesYet}
	case now.IndexRevision > first.IndexRevision && shard.HasIndex(now.Indexes, i) == create:
		result = &textapi.IndexResult{Revision: now.IndexRevision, Changed: shard.HasIndex(first.Indexes, i) != create}
	}

	return views.IndexEntry(now.IndexRevision, i, create), result
}
