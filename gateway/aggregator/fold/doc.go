// Package fold is the state machine of an aggregator. It applies the events of the change feed to the users of one
// partition, and decides when to save a snapshot of them. It is pure: package aggregator supplies its inputs, and
// package snapshot stores the snapshots that it returns.
package fold
