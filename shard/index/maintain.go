package index

import (
	"tandem/shard"
	"tandem/shard/attributes"
	"tandem/shard/search"
)

// Row identifies a user, and holds the fields that the records of the email and group indexes are made from.
type Row struct {
	ID        string
	Bucket    byte
	EmailHash uint32 // 0 if the user has no email
	Group     int64
}

// Change adds a user's records to an index or removes them. In the group index, it also changes the group's count.
type Change struct {
	Index  shard.Index
	Remove bool
	Row    Row
	Values []string // in a field index: the user has a record for each; see search.IndexValues
}

// Maintain appends to out the index changes that log entries cause in the buckets that are already indexed. An update
// or delete without the user's previous values (Entry.Before, Entry.Replaced) makes an index Stale, because the records
// to remove are unknown (rules R54, R55, R108).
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

		var values Values // of the user after the entry; found only if needed
		for i := shard.NumIndexes; i < Slots; i++ {
			if int16(bucket) >= s.Progress[i] {
				continue
			}

			field := s.Fields[i]
			switch replaced := attributes.Get(e.Replaced, field); {
			case !existed:
			case replaced == "":
				s = Invalidate(s, i)
				continue
			case replaced == "[]":
				continue
			default:
				old := replaced[1 : len(replaced)-1]
				out = append(out, Change{Index: i, Remove: true, Row: before, Values: search.IndexValues(field, old)})
			}

			if exists {
				if values[i] == "" {
					values = ValuesOf(&s.Fields, new(shard.RecordOf(e)))
				}
				out = append(out, Change{Index: i, Row: after, Values: search.IndexValues(field, values[i])})
			}
		}
	}

	return s, out
}

// Derive appends to out the index records of the given users. For each index, it skips the users in buckets that its
// progress has not reached.
func Derive(b *Built, l shard.Layout, users []shard.Record, out []Change) []Change {
	for n := range users {
		u := &users[n]
		if shard.IsReservation(u.ID) {
			continue
		}

		_, bucket := shard.ShardOf(l, u.ID)
		row := Row{ID: u.ID, Bucket: bucket, EmailHash: shard.EmailHash(u.Email), Group: u.Group}
		values := ValuesOf(&b.Fields, u)

		for i := range Slots {
			switch {
			case int16(bucket) >= b.Progress[i], !isIndexed(i, &row):
			case i < shard.NumIndexes:
				out = append(out, Change{Index: i, Row: row})
			default:
				out = append(out, Change{Index: i, Row: row, Values: search.IndexValues(b.Fields[i], values[i])})
			}
		}
	}

	return out
}

// isIndexed reports whether a user has a record in the index i.
func isIndexed(i shard.Index, row *Row) bool { return i != shard.EmailIndex || row.EmailHash != 0 }
