package admin

import (
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
	"tandem/shard/unique"
	"tandem/wire/textapi"
)

// Compressing a sample is bulk work, and watching the status starts it on all nodes at once. So it pauses regularly.
const (
	sampleStep     = 2 * time.Millisecond   // work between two pauses
	samplePacedFor = 700 * time.Millisecond // no pauses after this, so that it ends well before the gateway gives up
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
		// Decide which indexes and constraints to measure.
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

		// Take the sample.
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

		// Measure the users, and the records that each index would have for them.
		response := textapi.IndexSample{Users: uint64(len(sample.Users)), JSON: sample.JSON,
			Stored: store.TableBytes(sample.Users, 1, yield), Indexes: map[string]uint64{}, Exempt: map[string]uint64{},
			Further: map[string]uint64{}}

		users := store.SampledUsers(&sample)
		for _, name := range names {
			built, slot := index.Alone(name)
			built.Sparse = index.SparseSlots(&built.Fields)
			records := store.IndexRecords(index.Derive(&built, wiring.Layout, users, nil))
			response.Indexes[name] = store.TableBytes(records, store.FilterEntries(slot), yield)
		}

		// For each constraint, count the users without a value, and the values beyond each user's first.
		for i, c := range constraints {
			response.Exempt[c.Field] = response.Users
			delete(response.Further, c.Field) // args may repeat a constraint
			for _, user := range users {
				values := unique.Gained(constraints[i:i+1], &shard.Record{}, &user)
				if len(values) > 0 {
					response.Exempt[c.Field]--
				}
				if len(values) > 1 {
					response.Further[c.Field] += uint64(len(values) - 1)
				}
			}
		}

		return response
	}
}
