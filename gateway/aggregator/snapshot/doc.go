// Package snapshot stores an aggregator's snapshots, in a local file or in a compacted Kafka topic. Both stores are
// incremental: a snapshot writes only the users that have changed. After a crash, the stored users always match the
// stored feed position. Digests are stored with that position, for fold.Verify to notice if users are lost later.
package snapshot
