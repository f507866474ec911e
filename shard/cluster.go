package shard

// ChooseCluster decides which cluster a gateway serves, and returns its incarnation (permanent id), or zero for none.
// reported holds the incarnation that each configured node last reported, or zero. chosen is the current choice. waited
// reports that the reachable nodes have had time to respond.
//
// An incarnation that a majority of all nodes reports always wins, since the cluster may have been recreated. Without a
// majority, the current choice stands. If there is no choice yet, the incarnation with strictly the most votes wins
// once waited is true. A node of another cluster at one of the configured addresses is thus outvoted, as long as two
// nodes of the right cluster respond.
func ChooseCluster(reported [][16]byte, chosen [16]byte, waited bool) [16]byte {
	var none [16]byte

	votes := map[[16]byte]int{}
	for _, id := range reported {
		if id != none {
			votes[id]++
		}
	}

	best := none
	runnerUpVotes := 0
	for _, id := range reported { // in node order, so that the choice is deterministic
		if id == none || id == best {
			continue
		}

		if votes[id] > votes[best] {
			runnerUpVotes = votes[best]
			best = id
		} else {
			runnerUpVotes = max(runnerUpVotes, votes[id])
		}
	}

	switch {
	case votes[best] > len(reported)/2:
		return best
	case chosen != none:
		return chosen
	case waited && votes[best] > runnerUpVotes:
		return best
	}

	return none
}
