package replicas

import (
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
)

// serializer appends the parts of a batch for what a replica wants stored, and keeps its counts.
type serializer func(parts []store.Part, l shard.Layout, r *Replica, fx *replica.Effect, now int64) []store.Part

// serializers are the effects that go to the disk. The table never changes.
var serializers = map[replica.EffectKind]serializer{
	replica.Persist: storeEntries, replica.Wipe: storeNothing, replica.Drop: dropCopy,
	replica.PersistRecords: storeRecords,
	replica.PersistWindow:  storeWindow,
	replica.PersistHistory: storeWhole,
}

// storeEntries makes a part for each epoch of the entries.
func storeEntries(parts []store.Part, l shard.Layout, r *Replica, fx *replica.Effect, now int64) []store.Part {
	s := r.state.Shard
	stored := store.Copy{Layout: l, Shard: s, Family: store.FamilyID(r.db, s), Counts: &r.counts, Values: r.values}
	for rest := fx.Entries; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].Epoch == rest[0].Epoch {
			n++
		}
		part := store.EntriesPart(stored, rest[:n], rest[0].Epoch != r.epoch, stampOf(r, rest[n-1].LSN, now))
		for i := range rest[:n] {
			_, bucket := shard.ShardOf(l, rest[i].ID)
			r.last[bucket] = rest[i].LSN
			switch rest[i].Result {
			case shard.Created:
				r.users++
			case shard.Deleted:
				r.users--
			}
		}
		r.epoch, rest, parts = rest[0].Epoch, rest[n:], append(parts, part)
	}
	return parts
}

// stampOf returns the time from which a start counts the age of the request ids up to an LSN. Those of a repair are
// older than their arrival (rule R18).
func stampOf(r *Replica, lsn uint64, now int64) int64 {
	return replica.ExpiresAt(&r.state.Log.Ages, lsn, now) - shard.RememberFor
}

// storeNothing drops all that is stored of the shard.
func storeNothing(parts []store.Part, _ shard.Layout, r *Replica, _ *replica.Effect, _ int64) []store.Part {
	// until the disk reports it, every bucket is in doubt
	r.counts, r.last = store.Buckets{}, store.Buckets{}
	r.users, r.epoch = 0, 0
	return append(parts, store.WipePart(r.state.Shard, store.FamilyID(r.db, r.state.Shard)))
}

// dropCopy drops all that is stored of the shard, and its files.
func dropCopy(parts []store.Part, _ shard.Layout, r *Replica, _ *replica.Effect, _ int64) []store.Part {
	// until the disk reports it, every bucket is in doubt
	r.counts, r.last = store.Buckets{}, store.Buckets{}
	r.users, r.epoch = 0, 0
	return append(parts, store.Part{Shard: r.state.Shard, Wiped: true, Renewed: true, AtOnce: true})
}

// storeRecords makes a part of some users of a snapshot.
func storeRecords(parts []store.Part, l shard.Layout, r *Replica, fx *replica.Effect, _ int64) []store.Part {
	r.last = allOf(shard.Unsettled)
	s := r.state.Shard
	stored := store.Copy{Layout: l, Shard: s, Family: store.FamilyID(r.db, s), Counts: &r.counts, Values: r.values}
	part := store.RecordsPart(stored, fx.Records)
	r.users += uint64(len(fx.Records))
	return append(parts, part)
}

// storeWindow makes a part of some of a snapshot's request-id window.
func storeWindow(parts []store.Part, _ shard.Layout, r *Replica, fx *replica.Effect, now int64) []store.Part {
	stamp := stampOf(r, fx.Entries[len(fx.Entries)-1].LSN, now)
	return append(parts, store.WindowPart(r.state.Shard, store.FamilyID(r.db, r.state.Shard), fx.Entries, stamp))
}

// storeWhole makes the part that says that a snapshot is whole.
func storeWhole(parts []store.Part, _ shard.Layout, r *Replica, fx *replica.Effect, now int64) []store.Part {
	r.epoch, r.last = fx.LastEpoch, allOf(fx.LSN)
	return append(parts, store.WholePart(r.state.Shard, store.FamilyID(r.db, r.state.Shard), fx, r.counts, now))
}

// allOf gives every bucket the same value.
func allOf(value uint64) (all store.Buckets) {
	for i := range all {
		all[i] = value
	}
	return all
}
