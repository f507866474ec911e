// Package walcheck decides at start-up whether a WAL has lost acknowledged writes, and of which shards. CountParts
// makes the header of each batch, from which Judge can tell a torn tail from corruption. Like package shard, it is
// pure: the caller reads the files.
package walcheck
