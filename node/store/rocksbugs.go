package store

// This file lists the bugs of RocksDB 7.8.3 that were fixed in later releases, up to 11.8, and that can give a wrong
// result without an error. For each bug, it names the guard or explains why the bug cannot occur here. Read this list
// before using a new feature of RocksDB. Numbers are pull requests of facebook/rocksdb; rocksbugs_test.go tests the
// claims with corrupt files.
//
// # Guarded
//
// A level is dropped from an iterator (#11782, fixed in 8.7). An iterator that applies range deletions steps from one
// file of a level to the next without checking the status. If the next file's first block is unreadable, the scan
// continues without that level. A related bug lets a range deletion reset an error that was already recorded (#11786).
// Both bugs are in code that only runs when range deletions are applied, so:
//
//   - A Scan takes keys and values from an iterator that ignores range deletions. ReadLeftover uses a Scan.
//   - ReadRaftState, CheckLocal and UnreadableShards use only such an iterator (DB.rawRead).
//   - SampleShard can miss keys, which costs at most an extra or late compaction.
//
// A read from memory returns an empty value (#12443, 9.1). With BlockCacheTier, a table file that is not open counts
// as having the key, with an empty value. That happens after a lenient open, which skips files that it cannot read.
// No user is empty, so CachedUser reports the key as unknown, and GetUser then finds the value or the error.
//
// A range deletion corrupts a memtable (#12558, 9.2). Insert hints are shared between the skip list of keys and that
// of range deletions, by the key's prefix. Every range deletion here therefore starts with a byte that no key starts
// with (see hintPrefixSize).
//
// A repair misorders files (related to #10922, 7.10). RepairDb puts every file on level 0, which 7.8.3 orders by
// sequence numbers. The sequence number ranges of compacted files overlap, so the repair fails its consistency check,
// or reads prefer an older file. Salvage therefore runs RepairDb only on scratch stores of one file, and edits the
// manifest itself to remove unreadable files.
//
// # Cannot occur
//
// A compaction loses keys after a read error (also #11782). That needs the compaction iterator of later releases, which
// merges range deletions as a scan does. In 7.8.3 a compaction handles range deletions separately (db/version_set.cc),
// so every step checks the status. After a read error the compaction fails and keeps its input files, even with
// paranoid checks off. When upgrading RocksDB, go to 8.7 or later, not to a release in between. A flush reads no table
// file.
//
// A point read returns "not found" after an error. Version::Get stops at the first file that fails, a filter that
// cannot be read counts as a match, and a file whose range deletions cannot be read does not open. The false "not
// found" that was fixed in 8.7 needs RocksDB's row cache, which is off.
//
// Failed flushes reorder updates or delete each other's files (fixed in 7.8.2; #11865, 8.7). Both need two flushes at
// once, but with SetMaxBackgroundJobs at 2 RocksDB runs one flush at a time. A value of 8 would allow two.
//
// An atomic flush omits a column family while RocksDB's WAL is off (#11148, 8.1). Flushes are not atomic here. Each
// column family records the last batch that it has, and Replay resumes each column family after that batch. The bugs of
// RocksDB's WAL do not apply, because nothing is written to it.
//
// SetOptions is undone by a flush or compaction that was running (#13294, 9.11). Only the copy of the options that
// serves reads and write stalls is reverted. Two options are changed here. disable_auto_compactions is read from the
// column family's own copy when a compaction is picked. A stale level0_file_num_compaction_trigger (PaceCompactions)
// affects only when compactions run. The races between SetOptions and creating or dropping a column family (8.8, 9.0)
// can leave a stale OPTIONS file, which Open never reads.
//
// A manual compaction overlaps ingested files or leaves its output uncompactable (7.10; #13009, 9.7), or a compaction
// drops a key under a snapshot at sequence 0 (#13155, 9.10). These need change_level, file ingestion or snapshots,
// none of which is used.
//
// A memtable's filter uses the wrong prefix (9.7), or a backward seek misses keys (9.5). The prefix extractor never
// changes while the database is open. NewestEventTime and the descending walks of WalkIndex seek backwards, but that
// bug needs prefix filtering with partitioned filters; both seek in total order, and such filters are off. The bugs of
// readahead need async_io or auto_readahead_size; scans use a fixed size.
//
// The fixes to merge operators concern reading raw operands, max_successive_merges, blob files and wide columns. None
// of these is used.
//
// The remaining fixes of wrong results concern other features that are not used: batched reads and scans, transactions,
// timestamps, secondary caches, backups and checkpoints, and compaction styles and priorities other than the default.
//
// # Not silent
//
// Writes can stay stalled because no compaction is scheduled (#11764, 8.7). The node sees that as a slow disk, and its
// neighbours take over.
//
// # Between versions
//
// Tandem also runs on 8.9 and 9.10 (binding.sh), where the guards stay in place. A store written with any of these
// versions opens with the others, because databaseOptions fixes the table format, and OPTIONS files are never read;
// TestAcrossVersions checks that.
//
// There is one exception (fixed in 10.9). If a compaction in 9.10 ends a file exactly where a piece of a range deletion
// starts, it records a key type that earlier versions reject. Such a file can exist only until the compaction that
// follows a rebuild from a snapshot.
//
// # Later versions
//
// From 10.9, a manifest may also grow to six times the size that it began with, so RenewManifest can fail to fill it,
// and a purge fails with it. Set max_manifest_space_amp_pct=0 there; earlier versions reject that option.
//
// 11.0 removes the argument in_range of rocksdb_slicetransform_create, which probe.go passes.
//
// The option ignore_range_deletions is deprecated since 10.2, and may be removed. Its documentation warns against using
// it on a database with range deletions. A Scan does so on purpose, for the first guard above, and allows for the
// deleted keys that it then sees. Once 7.8 is no longer supported, a Scan needs only its other iterator.
