// Package digest compares the digests of both replicas of every shard, using the nodes' text command DIGEST.
package digest
