// Package aggregator is the process behind "gateway aggregator". It follows the change feed for one partition (a subset
// of the shards), keeps that partition's users in memory, and serves them by id to gateways.
//
// One goroutine, runLoop, owns the fold.State. The feed reader, the HTTP handlers and the snapshot store each reach it
// over a channel, so neither a slow disk nor a broken feed delays a read.
package aggregator
