package fold

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/cespare/xxhash/v2"

	"tandem/shard/feed"
)

// Digest summarizes the users of a shard, whatever their order.
type Digest struct {
	Users int    `json:"users"`
	Sum   uint64 `json:"sum,string"` // sum of the users' hashes
}

// Digests holds digests by shard. A shard without users may be absent.
type Digests map[int]Digest

// hashOf hashes all that is stored of a user. Snapshots contain sums of these hashes, so it must never change.
func hashOf(id string, user User) uint64 {
	var version [16]byte
	binary.BigEndian.PutUint64(version[:], user.Epoch)
	binary.BigEndian.PutUint64(version[8:], user.LSN)

	var h xxhash.Digest // its writes cannot fail
	h.Reset()
	_, _ = h.WriteString(id)
	_, _ = h.Write(version[:])
	_, _ = h.WriteString(user.JSON)
	if user.Created != 0 || user.Updated != 0 {
		var times [16]byte
		binary.BigEndian.PutUint64(times[:], uint64(user.Created))
		binary.BigEndian.PutUint64(times[8:], uint64(user.Updated))
		_, _ = h.Write(times[:])
	}

	return h.Sum64()
}

// Mismatch is a shard whose stored users are not those that were saved.
type Mismatch struct {
	Shard        int
	Saved, Found Digest
}

// Verify compares a restored state with the digests that were saved with its position. It discards the users of each
// shard that differs, and rewinds the position so that the feed copies that shard again.
func Verify(s State, saved Digests) (State, []Mismatch) {
	all := maps.Clone(s.digests)
	maps.Copy(all, saved)

	var mismatches []Mismatch
	var shards []int
	for _, number := range slices.Sorted(maps.Keys(all)) {
		if saved[number] != s.digests[number] {
			mismatches = append(mismatches, Mismatch{number, saved[number], s.digests[number]})
			shards = append(shards, number)
			s = reset(s, Event{Kind: Reset, Key: Key{Shard: number}})
		}
	}
	if shards == nil {
		return s, nil
	}

	token, err := feed.DecodeToken(s.Position.Token)
	s.Position.Token = "" // a token of a later release cannot be rewound, so all users are copied
	if err == nil {
		s.Position.Token = feed.EncodeToken(feed.Rewind(token, shards))
	}

	shards = append(shards, s.Position.Copying...)
	slices.Sort(shards)
	s.Position.Copying = slices.Compact(shards)

	return s, mismatches
}
