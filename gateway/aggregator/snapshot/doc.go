// Package snapshot stores an aggregator's snapshots, in a local file or in a compacted Kafka topic. Either store takes
// only the users that have changed, and after a crash returns users that match their position exactly.
package snapshot
