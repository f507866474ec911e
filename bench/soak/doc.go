// Package soak is "bench soak": the chaos mode that uses all features of a cluster at once.
//
// A run is a series of rounds on one cluster. In each, the load and every row of features work side by side, while the
// nodes are changed once and rows of faults are injected. Then the cluster must recover, the load stops, and each
// feature is checked against the users that were read back.
package soak
