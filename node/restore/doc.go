// Package restore makes a consistent cluster of data directories that were copied at different times. It is the work
// of "node recover".
//
// Such directories do not start by themselves: each remembers starts of the others that these do not, so they take
// each other for old copies (rule R23). Inspect reads all stores without changing them, MakePlan has package shard
// choose a store for each node and a winner for each shard, Report prints that, and Apply gives every chosen store the
// same new Raft state. No user is copied or changed here: after the start, the ordinary repair brings each shard's other
// replica to the winner's state.
package restore
