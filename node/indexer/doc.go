// Package indexer builds and removes the secondary indexes of a node's replicas in the background. It reads users at a
// limited pace, and leaves every decision to package index and every write to the replica's loop.
package indexer
