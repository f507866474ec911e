// Package store manages a node's data directory: the RocksDB database, and a few small files next to it. It is the only
// serving code that calls RocksDB. It also encodes and replays the batches of the write-ahead log (WAL), whose files
// belong to package wal. The node decides when to write, flush and compact.
//
// A DB is a set of handles. All its copies see the column family that ChangeFamily gives a shard. Functions that
// replace Raft's handle return a new DB. RocksDB's errors wrap ErrStore; IsCorruption and IsDiskError classify them.
//
// # Keys
//
// Each shard has its own column family, "shard-07" or "shard-07-b", and both while it has a staged copy:
//
//	'u' + bucket + tag + id  the user: epoch, LSN, name, email, group, and any times and attributes, as a msgpack array
//	"mc" + bucket            user count and last LSN of the bucket; the highest LSN is the shard's position
//	"md"                     number of reservations
//	"mh" + epoch             LSN of the epoch's first write
//	"mw"                     request ids received with a snapshot
//	"ma"                     sequence number of the last WAL batch applied to this column family
//	"mi"                     how far each secondary index is built, and which are sparse
//	'o' + LSN                with event retention: the entries that end at that LSN, as a msgpack array
//	"s"                      on a witness: describes its log suffix (shard.Suffix), as a msgpack array
//	's' + LSN                on a witness: an entry of the suffix, as a msgpack array
//	't' + hash               the reservation of a unique value, under a 16-byte hash of the field and the value
//	'w' + email hash + …     the email index: one key per user, without a value
//	'y' + group + …          the group index: likewise, and a user count under the group alone
//	'{' + value + …          the first field index: one key per value of a user; the next is under '}', and so on
//
// The column family "raft" has the view service's log, hard state and snapshot, and the key "applied", its equivalent
// of "ma". The default column family has the local keys, which are not replicated: "facts" (Identity), "start" (recent
// starts), "log" (format.Note), "grace", "retention", "founding", "addresses", "marks", "doubtful", "dropped" and
// "purge" (PurgeRecord).
//
// # Values
//
// A user's array always begins with epoch, LSN, name, email and group. Unless an early release wrote the user, its
// creation time and the ms from then to its last update follow, and then any attributes, as compact JSON. Events, a
// witness's entries and stored request ids end in the same optional elements. Users without them stay readable, so an
// upgrade rewrites none.
//
// A reservation is stored like a user, with its owner's id as the name (in 16 bytes, if that is a UUID). It is in no
// count, and the event log keeps only its position.
//
// # Batches
//
// A batch is one append to the WAL, in RocksDB's write batch format, with the next sequence number. RocksDB's own WAL
// is disabled. Many WAL batches are usually merged into one write to RocksDB.
//
// A batch has a walcheck.BatchHead, followed by its parts: the records that one shard, or Raft, contributes (see
// Part). A part with a shard's entries consists of a LogData header, the puts and deletes of the users, the updated
// metadata, and any records of the event log and the indexes. A part with users or events from a snapshot has no
// header.
//
// Headers and data directories of other versions are rejected. Opening a directory never converts it.
package store
