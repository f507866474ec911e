// Package catchup brings a peer's backup replicas up to date. It sends the writes that they have missed from the WAL,
// or a snapshot if the WAL no longer has them. One loop per peer sends a chunk at a time, paced so that requests go
// first.
package catchup
