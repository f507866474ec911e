// Package fold is the state machine of an aggregator. It folds the events of the change feed into the users of one
// partition, and decides when they are saved. It is pure: package aggregator feeds it, and package snapshot stores what
// it returns.
package fold
