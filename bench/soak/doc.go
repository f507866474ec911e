// Package soak is the combined chaos mode: "bench soak" and "bench drill".
//
// A soak uses all features of a cluster at once, in a series of rounds. In each, the load and every row of features
// work side by side, while the nodes are changed once and rows of faults are injected. Then the cluster must recover,
// the load stops, and each feature is checked against the users that were read back.
//
// A drill goes beyond what a cluster survives by itself. Each round plays a story of faults on a new cluster, an
// operator follows the status, and a ledger judges which users are left.
package soak
