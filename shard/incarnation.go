package shard

import "encoding/hex"

// TaggedSince is the first protocol version whose binaries can found a cluster with a TaggedIncarnation.
const TaggedSince = 4

// taggedVersion is the UUID version of a TaggedIncarnation (RFC 9562 section 5.8).
const taggedVersion = 8

// TaggedIncarnation is the Incarnation of a cluster whose entity tags name the cluster. It differs from Incarnation
// only in its UUID version, which tells a gateway how to spell tags. It is zero without founders.
func TaggedIncarnation(founders []uint64, views []View) [16]byte {
	id := Incarnation(founders, views)
	if len(founders) > 0 {
		id[6] = id[6]&0x0f | taggedVersion<<4
	}

	return id
}

// IsTagged reports whether the entity tags of the cluster with this incarnation name the cluster.
func IsTagged(incarnation [16]byte) bool { return incarnation[6]>>4 == taggedVersion }

// TagSuffix returns what follows "epoch-lsn" in a cluster's entity tags: a hyphen and the first eight hex digits of its
// incarnation. Every cluster counts epochs and LSNs from 1, so without it a new cluster would repeat the tags of an
// earlier one. Clusters founded before TaggedSince have no suffix, which keeps the tags that their clients hold valid.
func TagSuffix(incarnation [16]byte) string {
	if !IsTagged(incarnation) {
		return ""
	}

	return "-" + hex.EncodeToString(incarnation[:4])
}
