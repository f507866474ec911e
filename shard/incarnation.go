package shard

import (
	"crypto/sha1"
	"encoding/binary"
	"encoding/hex"

	"tandem/shard/readiness"
)

// NotJoined is why a node without an incarnation serves no request.
const NotJoined = "the node has not joined a cluster yet; " + readiness.MountOrInit

// incarnationNamespace is the UUID namespace of incarnations, 6f0d6a1c-2a52-4b7e-9b0e-5d1f6e0c7a34.
const incarnationNamespace = "\x6f\x0d\x6a\x1c\x2a\x52\x4b\x7e\x9b\x0e\x5d\x1f\x6e\x0c\x7a\x34"

// Incarnation returns the permanent id of a cluster, or zero if there are no founders (the stores that bootstrapped
// it). It is a version 5 UUID (RFC 9562 section 5.5) of the founders' member ids and the initial views. Each node
// computes the initial views itself, so two binaries that place shards differently get different ids, and cannot form a
// cluster together.
func Incarnation(founders []uint64, views []View) (id [16]byte) {
	if len(founders) == 0 {
		return id
	}

	data := []byte(incarnationNamespace)
	for _, member := range founders {
		data = binary.BigEndian.AppendUint64(data, member)
	}
	for _, v := range views {
		data = append(data, byte(v.Leader), byte(v.Backup)) // MaxNodes fits in a byte
	}

	sum := sha1.Sum(data)
	copy(id[:], sum[:])
	id[6] = id[6]&0x0f | 0x50 // UUID version 5
	id[8] = id[8]&0x3f | 0x80 // UUID variant of RFC 9562

	return id
}

// taggedVersion is the UUID version of a TaggedIncarnation (RFC 9562 section 5.8).
const taggedVersion = 8

// TaggedIncarnation is the Incarnation of a cluster whose HTTP entity tags include part of its id (see TagSuffix). It
// differs from Incarnation only in its UUID version, which tells a gateway how to format tags. It is zero without
// founders.
func TaggedIncarnation(founders []uint64, views []View) [16]byte {
	id := Incarnation(founders, views)
	if len(founders) > 0 {
		id[6] = id[6]&0x0f | taggedVersion<<4
	}

	return id
}

// IsTagged reports whether a cluster's HTTP entity tags end in a part of its incarnation (see TagSuffix).
func IsTagged(incarnation [16]byte) bool { return incarnation[6]>>4 == taggedVersion }

// TagSuffix returns what follows "epoch-lsn" in a cluster's entity tags: a hyphen and the first eight hex digits of its
// incarnation. Every cluster counts epochs and LSNs from 1, so without the suffix a new cluster would repeat the tags
// of an earlier one. Clusters that were founded before v0.3.0 have no suffix, so that their clients' existing tags stay
// valid.
func TagSuffix(incarnation [16]byte) string {
	if !IsTagged(incarnation) {
		return ""
	}

	return "-" + hex.EncodeToString(incarnation[:4])
}

// ChooseCluster decides which cluster a gateway serves, and returns its incarnation (permanent id), or zero for none.
// reported holds the incarnation that each configured node last reported, or zero. chosen is the current choice. waited
// reports that the reachable nodes have had time to respond.
//
// A choice is final: nodes that start without their data found a new cluster, which would deny that the users exist.
// The first choice is the incarnation that a majority of all nodes reports or, once waited is true, the one with
// strictly the most votes. A node of another cluster at one of the configured addresses is thus outvoted, as long as
// two nodes of the right cluster respond.
func ChooseCluster(reported [][16]byte, chosen [16]byte, waited bool) [16]byte {
	var none [16]byte
	if chosen != none {
		return chosen
	}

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

	hasMajority := votes[best] > len(reported)/2
	if hasMajority || (waited && votes[best] > runnerUpVotes) {
		return best
	}

	return none
}
