// Command node is a database node. It stores replicas of shards in RocksDB and serves the wire protocol.
//
// All state lives in the local variables of long-running goroutines, called loops, which communicate over channels.
// Package bus declares the channels and explains how they connect. This package parses the settings, has package
// startup open the data directory, and starts the loops. It also dispatches the commands that run instead of a server.
//
// # The path of a write
//
//  1. Package server reads and validates the frame, and sends the write to the loop that owns its shard.
//  2. That loop, in package replicas, finds the user in memory or has it read from a file. Then replica.Step assigns
//     the write its LSN and asks for it to be replicated.
//  3. The loop encodes an append frame. Package links sends it to the backup, in one system call with those of other
//     shards.
//  4. On the backup, package server passes the entries to the replica's loop, which encodes them for package disk.
//  5. Package disk appends the writes of all shards to the WAL in one synced batch, and the backup acknowledges them.
//     RocksDB gets them later; until then the replica keeps them in memory.
//  6. The leader stores the write in the same way. Only then does it respond to the client.
package main
