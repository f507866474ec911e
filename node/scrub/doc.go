// Package scrub periodically compares the two replicas of each shard that the node leads, and saves the results.
package scrub
