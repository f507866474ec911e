// Package aggregator is the process behind "gateway aggregator". It follows the change feed for one partition, keeps
// that partition's users in memory, and serves them by id to gateways.
//
// One loop owns the state of package fold. The reader of the feed, the HTTP handlers and the snapshot store each talk
// to it over a channel, so neither a slow disk nor a lost feed delays a read.
package aggregator
