// Package replica is the state machine of one replica of a shard, leader or backup. Step takes a State and an Event and
// returns the next State with the Effects that the node must carry out. It is pure: no clock, no disk, no network.
// docs/internals/rules.md explains the invariants (I1 to I6) and rules (R1 and up) that the comments cite.
//
// In exported names, to "fill" is to rebuild a replica from a snapshot.
package replica
