package store

import (
	"encoding/binary"

	"tandem/shard"
	"tandem/shard/index"
)

// MetaIndexes is the key of a shard's index.Built. The value is the progress of the email and group indexes, as
// varints. If there are field indexes, each further slot follows with its progress and its name, which has a length
// prefix. If any index is sparse, their index.Set ends the value, as an unsigned varint. The key is absent if the shard
// never had an index.
const MetaIndexes = "mi"

// WithProgress extends p with a record that stores how far the shard's indexes are built.
func WithProgress(p Part, family uint32, built *index.Built) Part {
	var value []byte
	for i := range shard.Index(shard.NumIndexes) {
		value = binary.AppendVarint(value, int64(built.Progress[i]))
	}
	if built.Fields != (index.Fields{}) {
		for i := shard.Index(shard.NumIndexes); i < index.Slots; i++ {
			value = binary.AppendVarint(value, int64(built.Progress[i]))
			value = appendBytes(value, []byte(built.Fields[i]))
		}
	}
	if built.Sparse != 0 {
		value = binary.AppendUvarint(value, uint64(built.Sparse))
	}
	addRecord(&p, tagFamilyPut, family, []byte(MetaIndexes), value)

	return p
}

// DecodeProgress decodes the value of MetaIndexes, which is nil if the key is absent. If the value is malformed, all
// indexes are reported as index.Stale.
func DecodeProgress(value []byte) (built index.Built) {
	for i := shard.Index(0); i < index.Slots && len(value) > 0; i++ {
		buckets, n := binary.Varint(value)
		if n <= 0 || buckets < index.Stale || buckets > index.Complete {
			return allStale()
		}
		built.Progress[i] = int16(buckets)
		value = value[n:]

		if i < shard.NumIndexes { // the email and group indexes have no name
			continue
		}
		nameLen, n := binary.Uvarint(value)
		if n <= 0 || nameLen > uint64(len(value)-n) {
			return allStale()
		}
		value = value[n:]
		built.Fields[i] = string(value[:nameLen])
		value = value[nameLen:]
	}

	sparse, n := binary.Uvarint(value) // 0 for an empty value
	if n != len(value) || sparse >= 1<<index.Slots {
		return allStale()
	}
	built.Sparse = index.Set(sparse)

	return built
}

func allStale() (built index.Built) {
	for i := range built.Progress {
		built.Progress[i] = index.Stale
	}

	return built
}
