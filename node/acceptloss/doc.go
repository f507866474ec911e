// Package acceptloss implements "node accept-loss". The command runs on a stopped node and handles two cases. It lets a
// shard continue from whatever is readable in its corrupt replica. It also lets a new store replace a lost store that
// led shards without a backup.
package acceptloss
