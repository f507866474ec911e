// Package digest compares the digests of both replicas of every shard, through the nodes' text ports.
package digest
