// Package diskhealth decides from the latency of a node's reads and writes whether its disk is slow, and which reads
// may wait for it (rules R12, R26, R29). Like package shard, it is pure: time is an argument.
package diskhealth
