package recovery

import (
	"errors"
	"fmt"
	"slices"

	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
)

// Suffix is the part of a shard's log that a store has as a witness.
type Suffix struct {
	shard.Suffix                // zero if the suffix's metadata is unreadable
	At           shard.Position // the position of its end
	Defect       string         // why it failed verification; "" if it passed
}

// Completion is a witness's suffix that continues the log of a shard's winning replica, and the store that has the
// suffix.
type Completion struct {
	From   Found
	Suffix Suffix
}

// verifySuffix reads all entries that the store has as the witness of shard s, if any. On error it still returns the
// suffix's metadata, if that was readable.
func verifySuffix(o openStore, s int) (Suffix, error) {
	if o.Unreadable[s] != "" {
		return Suffix{}, nil
	}

	scan := store.OpenScan(o.DB, s)
	defer store.CloseScan(scan)

	stored, err := store.ReadSuffix(scan)
	for after := stored.Base; err == nil && after < stored.End; {
		var entries []shard.Entry
		entries, err = store.ReadSuffixEntries(scan, &stored, after, scanUsers, scanBytes)
		after += uint64(len(entries))
	}

	end := shard.Position{Epoch: shard.EpochAt(stored.History, stored.End), LSN: stored.End}

	return Suffix{Suffix: stored, At: end}, err
}

// ownStores returns all readable stores of the cluster, whether or not they were chosen.
func ownStores(p Plan) []Found {
	isUnusable := func(f Found) bool { return f.Unusable != "" && !f.Outside }

	return slices.DeleteFunc(slices.Concat(p.Stores, p.Unused), isUnusable)
}

// planCompletions finds, for each complete winning replica, the latest intact witness's suffix that continues its log.
// In a running cluster, a backup likewise appends the witness's suffix before it takes over (rule R47).
func planCompletions(p Plan) map[int]Completion {
	completions := map[int]Completion{}

	for _, f := range ownStores(p) {
		for s, suffix := range f.Suffixes {
			winner := p.Winners[s]
			if winner.Source != shard.FromComplete || suffix.Defect != "" {
				continue
			}

			at := p.Stores[winner.Node].Replicas[s].At
			continues := shard.FitSuffix(&suffix.Suffix, []shard.Position{at}, at.LSN) == shard.LogShorter
			if continues && shard.ComparePositions(suffix.At, completions[s].Suffix.At) > 0 {
				completions[s] = Completion{From: f, Suffix: suffix}
			}
		}
	}

	return completions
}

// laterSuffixes returns the stores whose witness's suffix of shard s goes beyond end, where the recovered log ends. The
// latest come first. A suffix is needed if acknowledged writes may be lost without it, and otherwise surplus. An empty
// suffix is ignored even if its position is later: it has no write to lose.
func laterSuffixes(p Plan, stores []Found, s int, end shard.Position) (needed, surplus []Found) {
	copies := coldStores(p.Stores)

	latestFirst := func(a, b Found) int { return shard.ComparePositions(b.Suffixes[s].At, a.Suffixes[s].At) }
	for _, f := range slices.SortedStableFunc(slices.Values(stores), latestFirst) {
		suffix := f.Suffixes[s]
		if suffix.End <= suffix.Base || shard.ComparePositions(suffix.At, end) <= 0 {
			continue
		}

		var known shard.View
		if len(f.State.Views) > 0 {
			known = f.State.Views[s]
		}
		if shard.NeedsSuffix(s, &suffix.Suffix, known, copies) {
			needed = append(needed, f)
		} else {
			surplus = append(surplus, f)
		}
	}

	return needed, surplus
}

// recoveredEnd returns the position of the last write that shard s has after the recovery.
func recoveredEnd(p Plan, s int) shard.Position {
	if c, completed := p.Completions[s]; completed {
		return c.Suffix.At
	}
	if winner := p.Winners[s].Node; winner != shard.NoNode {
		return p.Stores[winner].Replicas[s].At
	}

	return shard.Position{}
}

// complete appends a witness's suffix to the winning replica of shard s. It reads the witness's store through a copy
// (store.LinkedCopy), so that the original stays unchanged.
func complete(winner Found, s int, c Completion) error {
	from, err := open(c.From.Name, asCopy)
	if err != nil {
		return err
	}
	defer store.CloseStopped(from.Stopped)

	to, err := open(winner.Name, inPlace)
	if err != nil {
		return err
	}
	defer store.CloseStopped(to.Stopped)

	return appendSuffix(from.DB, to, s, &c.Suffix.Suffix)
}

// appendSuffix reads a witness's suffix of shard s from the store from, and applies the entries that the store to is
// missing. It writes directly to RocksDB, which is safe because the WAL has already been replayed. Each batch is
// atomic, so after an interruption the replica has a prefix of the log.
func appendSuffix(from store.DB, to openStore, s int, suffix *shard.Suffix) error {
	// Find where the replica's log ends, and whether it has an event log and indexes to keep up to date.
	scan := store.OpenScan(to.DB, s)
	cursor, err := store.NewCursor(scan)
	_, keepsEvents, eventsErr := store.CheckEventLog(scan, cursor.Last)
	progress, indexErr := store.GetFrom(scan, []byte(store.MetaIndexes))
	store.CloseScan(scan)
	if err = errors.Join(err, eventsErr, indexErr); err != nil {
		return err
	}
	if shard.FitSuffix(suffix, cursor.History, cursor.Last) != shard.LogShorter {
		return fmt.Errorf("%w: the replica has changed since this command inspected it", shard.ErrRestore)
	}

	scan = store.OpenScan(from, s)
	defer store.CloseScan(scan)

	target := store.Copy{Layout: to.layout, Shard: s, Family: store.FamilyID(to.DB, s), Counts: &cursor.Counts,
		Reserved: &cursor.Reserved, Values: &store.Encoder{}}
	epoch := shard.EpochAt(cursor.History, cursor.Last)
	indexes := index.Load(store.DecodeProgress(progress))

	for last := cursor.Last; last < suffix.End; {
		entries, err := store.ReadSuffixEntries(scan, suffix, last, scanUsers, scanBytes)
		if err != nil {
			return err
		}

		// A part may contain entries of only one epoch. The next iteration reads the remaining entries again.
		if i := slices.IndexFunc(entries, func(e shard.Entry) bool { return e.Epoch != entries[0].Epoch }); i > 0 {
			entries = entries[:i]
		}

		startsEpoch := entries[0].Epoch != epoch
		part := store.EntriesPart(target, entries, startsEpoch, 0)
		if keepsEvents {
			part = store.WithEvents(part, target, entries)
		}
		if progress != nil {
			var changes []index.Change
			indexes, changes = index.Maintain(indexes, to.layout, entries, nil)
			part = store.WithIndexChanges(part, target.Family, changes)
			part = store.WithProgress(part, target.Family, &indexes.Built)
		}
		if err := store.WriteBatch(to.DB, store.JoinParts(nil, []store.Part{part})); err != nil {
			return err
		}
		epoch = entries[0].Epoch
		last = part.Last
	}

	return store.FlushShard(to.DB, s)
}
