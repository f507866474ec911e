// Package offline implements the commands that work on the data directories of stopped nodes.
//
//   - "node accept-loss" lets a shard continue from whatever is readable in its corrupt replica. It also lets a new
//     store replace a lost store that led shards without a backup.
//   - "node copies" measures a store. A node runs it on those that it has set aside.
//   - "node discard" marks one of two replicas that differ as corrupt, so that it is rebuilt from the other.
//   - "node export" writes the users of a stopped store, or of a dropped copy, to a file.
//   - "node forget" deletes a dropped copy. The node may be running.
//   - "node migrate" prepares the directory of an old release, with package migrate.
//   - "node recover" builds a cluster from restored directories, with package recovery.
package offline
