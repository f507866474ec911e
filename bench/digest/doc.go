// Package digest compares the digests of both replicas of every shard, and each replica's indexes with its users. It
// uses the nodes' text commands DIGEST and VERIFY.
package digest
