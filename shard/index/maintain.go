package index

import (
	"tandem/shard"
	"tandem/shard/search"
)

// Change adds one record of a user to an index, or removes it. In the group index, it also changes the group's count.
type Change struct {
	Index  shard.Index
	Remove bool
	Bucket byte
	ID     string
	Value  search.IndexValue
}

// Maintain appends to out the changes that log entries cause in the buckets that are already indexed (rule R54). It
// also returns the state, in which an index is Stale if an entry does not say which records its user had.
func Maintain(s State, l shard.Layout, entries []shard.Entry, out []Change) (State, []Change) {
	old, now := make([]search.IndexValue, 0, 4), make([]search.IndexValue, 0, 4)

	for n := range entries {
		e := &entries[n]
		if shard.IsReservation(e.ID) {
			continue
		}
		user := shard.RecordOf(e)
		_, bucket := shard.ShardOf(l, e.ID)

		for i := range Slots {
			if !covers(&s.Built, i, bucket) { // the backfill will find the user as this entry leaves it (rule R55)
				continue
			}
			name, isSparse := NameOf(&s.Fields, i), Has(s.Sparse, i)
			old, now = old[:0], now[:0]

			// A replica does not read the user, so only the entry can tell which records it had. If the leader did not know
			// of the index, they can no longer be removed (rules R55, R108).
			switch value, past := replacedValue(e, i, name); past {
			case untold:
				s = Invalidate(s, i)
				continue
			case unchanged:
				continue
			case absent: // a new user has no records to remove
			case told:
				old = search.IndexValues(old, name, value, isSparse)
			}
			if e.Result != shard.Deleted {
				now = search.IndexValues(now, name, ValueOf(name, &user), isSparse)
			}

			// Store only the difference, so that one new element of a long array costs one record.
			out = appendExcept(out, Change{Index: i, Remove: true, Bucket: bucket, ID: e.ID}, old, now)
			out = appendExcept(out, Change{Index: i, Bucket: bucket, ID: e.ID}, now, old)
		}
	}

	return s, out
}

// Derive appends to out the records that users have in the buckets that are already indexed.
func Derive(b *Built, l shard.Layout, users []shard.Record, out []Change) []Change {
	var values []search.IndexValue

	for n := range users {
		user := &users[n]
		if shard.IsReservation(user.ID) {
			continue
		}
		_, bucket := shard.ShardOf(l, user.ID)

		for i := range Slots {
			if name := NameOf(&b.Fields, i); covers(b, i, bucket) {
				values = search.IndexValues(values, name, ValueOf(name, user), Has(b.Sparse, i))
				out = appendExcept(out, Change{Index: i, Bucket: bucket, ID: user.ID}, values, nil)
			}
		}
	}

	return out
}

// covers reports whether the index in the slot i has the users of a bucket. A Stale index has none.
func covers(b *Built, i shard.Index, bucket byte) bool { return int16(bucket) < b.Progress[i] }

// appendExcept appends the change c for each of values that is not among except. Both lists are in order.
func appendExcept(out []Change, c Change, values, except []search.IndexValue) []Change {
	for _, c.Value = range values {
		for len(except) > 0 && except[0].Text < c.Value.Text {
			except = except[1:]
		}
		if len(except) == 0 || except[0] != c.Value {
			out = append(out, c)
		}
	}

	return out
}
