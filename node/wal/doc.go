// Package wal writes, reads and prunes the files of a node's write-ahead log (WAL). Package format defines their bytes.
// To both, a batch is opaque: package store encodes batches, and applies them to RocksDB.
//
// A process uses the WAL in this order:
//
//  1. Recover reads the segments that earlier processes wrote, and the database replays their batches.
//  2. Begin makes those segments obsolete, and returns the Log, the only writer.
//  3. Append writes a batch and waits for it. Submit hands it to an Appender instead, so that several can be in flight.
//     NextSegment starts a new file when one is full.
//  4. Once the database has flushed, SaveFlush and AdoptSavedFlush record that. PruneSegment may then remove the older
//     segments, or keep one file as the spare, which NextSegment reuses.
//
// Meanwhile any number of Readers may follow the log, to repair another node's replicas. A SyncNote, in a file beside
// the WAL's directory, lets the next recovery notice if the log has lost its end.
//
// The package decides nothing about time or space: package disk says when to write, rotate and prune.
package wal
