// Package walreader reads a shard's entries back from the WAL. One sequential read of the WAL serves all recently
// requested shards. A sparse index tells the reader where to start.
package walreader
