// Package catchup brings a peer's backup replicas up to date. It reads the writes that they have missed from the WAL,
// passes on those that a replica has fetched from its witness, or sends a snapshot. One loop per peer sends a chunk at
// a time, and pauses between chunks to leave capacity for client requests.
package catchup
