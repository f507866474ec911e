// Package pipeline decides when the writes to a node's WAL may overlap, and when each counts as stored (rule R101).
//
// With one write in flight, a batch waits for the previous batch's sync and then for its own. That doubles the latency
// on a network disk, which could serve both at once.
package pipeline
