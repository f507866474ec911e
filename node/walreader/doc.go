// Package walreader reads a shard's entries back from the WAL. A reader makes one pass for all requested shards, and a
// sparse index tells it where to start.
package walreader
