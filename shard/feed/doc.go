// Package feed is the state machine of one connection to the change feed. A gateway runs it, and so does the simulator.
//
// Nodes keep nothing for a consumer. All that a feed needs to resume is in its [Token]: a position for each shard, and
// the progress of the copy. [Open] starts from a token, and [Step] then says which lines to deliver and what to ask
// next.
//
// # Rounds
//
// A round asks a cover of the nodes for the writes after each position. A shard that its replica cannot serve, or for
// which it reports a gap, is then requested from the other replica. If that fails too, the round skips the shard, and
// checkpoints name it as unavailable.
//
// # The copy
//
// One shard at a time takes its horizon as its position, and then lists its users page by page. Rounds continue in
// between, so no position expires while the copy runs. A row beyond the position is dropped, since its write will
// follow, and the copy is complete once the position reaches a horizon that was read after the last page (rule R53).
package feed
