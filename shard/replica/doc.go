// Package replica is the state machine of one replica of a shard, leader or backup. Step takes a State and an Event and
// returns the next State with the Effects that the node must carry out. It is pure: no clock, no disk, no network.
// docs/internals/rules.md explains the invariants (I1 to I6) and rules (R1 and up) that the comments cite.
//
// Read state.go and step.go first. A write then passes through write.go, leader.go, backup.go and disk.go, and gets its
// response in respond.go.
package replica
