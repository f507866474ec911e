package shard

// A member id is a store's id in Raft. From the most significant bit down, it has 48 bits of the store id, 8 bits for
// the generation, and 8 bits for the node's number plus one. The generation counts how often the store has rejoined
// Raft after losing its Raft state. A later generation keeps the user data of the earlier ones.
//
// For example, 0xa1b2c3d4e5f6_02_01 is the store a1b2c3d4e5f6… in generation 2, on node 0.
const (
	nodeMask        = 1<<8 - 1
	generationShift = 8
	storeShift      = 16
)

// MemberID returns the member id of a node's store in generation 0. It is never 0.
func MemberID(node int, store [16]byte) uint64 {
	id := uint64(0)
	for _, b := range store[:6] {
		id = id<<8 | uint64(b)
	}

	return id<<storeShift | uint64(node+1)
}

// MemberOf returns a store's member id in a generation, given its member id in generation 0.
func MemberOf(member uint64, generation uint8) uint64 {
	return member + uint64(generation)<<generationShift
}

// PlaceholderMember returns a made-up member id for a node that has no store when the cluster is recovered. epoch is
// the epoch of that recovery.
func PlaceholderMember(node int, epoch uint64) uint64 { return epoch<<storeShift | uint64(node+1) }

// Displaces is a reserved generation number. With it, an operator allows a new store to replace a lost store that led
// shards without a backup in sync. The out-of-sync backups of those shards then become authoritative, and the writes
// that they lack are lost.
const Displaces = 255

// NextGeneration returns the generation in which a store rejoins Raft, given its current one. If the current one is
// Displaces, counting resumes from the argument before: the store's last ordinary generation. ok is false if the
// generations are used up.
func NextGeneration(generation, before uint8) (next uint8, ok bool) {
	if generation == Displaces { // an operator's permission to replace a lost store is valid only once
		generation = before
	}
	if generation >= Displaces-1 {
		return generation, false
	}

	return generation + 1, true
}

// NodeOf returns the number of a member's node, or NoNode for the id 0.
func NodeOf(member uint64) int { return int(member&nodeMask) - 1 }

// GenerationOf returns how often a member's store has rejoined Raft.
func GenerationOf(member uint64) uint8 { return uint8(member >> generationShift) }

// StoreOf returns the first 48 bits of a member's store id, which all generations of the store share.
func StoreOf(member uint64) uint64 { return member >> storeShift }
