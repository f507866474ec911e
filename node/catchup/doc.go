// Package catchup brings a peer's backup replicas up to date. It reads the writes that they have missed from the WAL,
// or sends a snapshot if the WAL no longer has those writes. One loop per peer sends a chunk at a time, and pauses
// between chunks to leave capacity for client requests.
package catchup
