package index

import "tandem/shard"

// Row holds the fields of a user that index records are made from.
type Row struct {
	ID        string
	Bucket    byte
	EmailHash uint32 // 0 if the user has no email
	Group     int64
}

// Change adds a user's record to an index or removes it. In the group index, it also changes the group's count.
type Change struct {
	Index  shard.Index
	Remove bool
	Row    Row
}

// Maintain appends to out the index changes that log entries cause in the buckets that are already indexed. An update
// or delete without the user's previous values (Entry.Before) makes an index Stale, because the record to remove is
// unknown (rules R54, R55).
func Maintain(s State, l shard.Layout, entries []shard.Entry, out []Change) (State, []Change) {
	for n := range entries {
		e := &entries[n]
		if shard.IsReservation(e.ID) {
			continue
		}

		_, bucket := shard.ShardOf(l, e.ID)
		existed := e.Result != shard.Created
		exists := e.Result != shard.Deleted
		before := Row{ID: e.ID, Bucket: bucket, EmailHash: e.Before.EmailHash, Group: e.Before.Group}
		after := Row{ID: e.ID, Bucket: bucket, EmailHash: shard.EmailHash(e.Email), Group: e.Group}

		for i := range shard.NumIndexes {
			unchanged := before.Group == after.Group
			if i == shard.EmailIndex {
				unchanged = before.EmailHash == after.EmailHash
			}

			switch {
			case int16(bucket) >= s.Progress[i]: // the backfill has yet to reach this user
			case existed && !e.Before.Known:
				s = Invalidate(s, i)
			case existed && exists && unchanged:
			default:
				if existed && isIndexed(i, &before) {
					out = append(out, Change{Index: i, Remove: true, Row: before})
				}
				if exists && isIndexed(i, &after) {
					out = append(out, Change{Index: i, Row: after})
				}
			}
		}
	}

	return s, out
}

// Derive appends to out the index records of the given users. For each index, it skips the users in buckets that the
// progress p has not reached.
func Derive(p Progress, l shard.Layout, users []shard.Record, out []Change) []Change {
	for n := range users {
		u := &users[n]
		_, bucket := shard.ShardOf(l, u.ID)
		row := Row{ID: u.ID, Bucket: bucket, EmailHash: shard.EmailHash(u.Email), Group: u.Group}

		for i := range shard.NumIndexes {
			if int16(bucket) < p[i] && isIndexed(i, &row) && !shard.IsReservation(u.ID) {
				out = append(out, Change{Index: i, Row: row})
			}
		}
	}

	return out
}

// isIndexed reports whether a user has a record in the index i.
func isIndexed(i shard.Index, row *Row) bool { return i != shard.EmailIndex || row.EmailHash != 0 }
