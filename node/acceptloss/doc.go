// Package acceptloss implements "node accept-loss". On a stopped node, it makes the readable part of a corrupt replica
// the shard's data, or lets a new store replace one that was lost while it led shards without a backup.
package acceptloss
