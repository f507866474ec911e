// Package healing decides when the replicas of a dead or sick node are rebuilt on the other nodes, and when it gets
// them back (rules R97, R98). The planner of package views then moves them, as in a drain. This package also tells the
// planner which shards are blocked (rule R39).
//
// On each tick, Observe and ObserveReplicas advance the timers of a Watch. Wanted turns those into a Wish, and Plan
// turns that into a topology to propose.
package healing
