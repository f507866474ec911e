// Package offline implements the commands that work on the data directories of stopped nodes.
//
//   - "node accept-loss" lets a shard continue from whatever is readable in its corrupt replica. It also lets a new
//     store replace a lost store that led shards without a backup.
//   - "node discard" marks one of two replicas that differ as corrupt, so that it is rebuilt from the other.
//   - "node export" writes the users of a copy that was set aside to a file. The node may be running.
//   - "node forget" deletes such a copy, likewise.
//   - "node migrate" converts a directory of an earlier format, with package migrate.
//   - "node recover" builds a cluster from restored directories, with package recovery.
package offline
