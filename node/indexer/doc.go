// Package indexer builds and removes the secondary indexes of a node's replicas in the background. It only reads users,
// at a limited pace. Package index decides what to do next, and the replica's loop does all writing.
package indexer
