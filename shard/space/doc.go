// Package space is the policy on disk space. Nodes only measure and act. Like package shard, it is pure.
//
//	limit.go    the guarantee: how much space a cluster may take
//	wal.go      the size of WAL segments, and when they are flushed and pruned
//	tables.go   when flushed files are compacted
//	garbage.go  when deleted and overwritten users are compacted away
//	sample.go   the same, if only a sample can tell
//	purge.go    when deleted data is erased from all files
//	room.go     what yields on a full disk
//	events.go   the space of retained events
//
// shard.JudgeSpace says what the status advises if indexes and constraints do not fit.
package space
