package store

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"runtime"
	"slices"
	"strconv"

	"github.com/linxGnu/grocksdb"

	"tandem/shard"
	"tandem/shard/index"
)

// IndexBytes returns the approximate size of an index in the table files of shard s, or 0 if that is unavailable.
func IndexBytes(db DB, s int, i shard.Index) uint64 {
	f := db.families[s].Load()
	if f == nil {
		return 0
	}
	defer runtime.KeepAlive(f)

	prefix := slotPrefix(i)
	sizes, err := db.rocks.GetApproximateSizesCF(f.handle,
		[]grocksdb.Range{{Start: []byte{prefix}, Limit: []byte{prefix + 1}}})
	if err != nil {
		return 0
	}

	return sizes[0]
}

// A Sample is full at this many users, or when their JSON reaches this many bytes.
const (
	sampleUsers = 4000
	sampleBytes = 512 << 10
)

// SampleRecord is a key and its value.
type SampleRecord struct{ Key, Value []byte }

// Sample has some users. It is used to estimate the size of an index before it is built.
type Sample struct {
	Users []SampleRecord
	JSON  uint64 // size of the users in the REST API, without escapes
}

// SampleIsFull reports whether a sample needs no more users.
func SampleIsFull(s *Sample) bool { return len(s.Users) >= sampleUsers || s.JSON >= sampleBytes }

// AddToSample adds the first users of a scan to s, until s is full. The first users are a random sample, because keys
// are ordered by a hash of the id.
func AddToSample(s *Sample, scan Scan) error {
	w := WalkKind(scan, []byte{shard.UserPrefix})
	for !SampleIsFull(s) && Advance(&w) {
		id, isUser := shard.KeyID(w.Key)
		if !isUser {
			break
		}
		user, err := DecodeValue(w.Value)
		if err != nil {
			return err
		}

		group := strconv.FormatInt(user.Group, 10)
		s.JSON += uint64(len(`{"id":"","name":"","email":"","group":}`) + len(id) + shard.RecordText(&user) + len(group))
		s.Users = append(s.Users, SampleRecord{Key: bytes.Clone(w.Key), Value: bytes.Clone(w.Value)})
	}

	return w.Err
}

// SampledUsers returns the users of a sample.
func SampledUsers(s *Sample) []shard.Record {
	users := make([]shard.Record, len(s.Users))
	for i, record := range s.Users {
		users[i], _ = DecodeValue(record.Value) // AddToSample has checked it
		users[i].ID, _ = shard.KeyID(record.Key)
	}

	return users
}

// IndexRecords returns the records that some changes add.
func IndexRecords(changes []index.Change) []SampleRecord {
	records := make([]SampleRecord, len(changes))
	for i, c := range changes {
		records[i].Key, _ = indexKey(nil, &c, shard.AppendKey(nil, c.Bucket, c.ID))
	}

	return records
}

// FilterEntries returns how many entries a record of the index in a slot adds to a Bloom filter: one for its key, and
// in the email index another for its prefix.
func FilterEntries(i shard.Index) int {
	if i == shard.EmailIndex {
		return 2
	}

	return 1
}

// TableBytes sorts records, and estimates their size in a fully compacted table file. It lays them out in blocks as
// RocksDB does. It compresses the blocks with Deflate, which gives about the same size as the Zstandard that RocksDB
// uses for its last level. It calls yield after each block.
func TableBytes(records []SampleRecord, filterEntries int, yield func()) uint64 {
	const (
		restartInterval = 16 // RocksDB stores every sixteenth key in full
		// trailer is what RocksDB appends to a key: the type "put", and the sequence number, which is 0 after a full
		// compaction.
		trailer = "\x01\x00\x00\x00\x00\x00\x00\x00"
	)
	slices.SortFunc(records, func(a, b SampleRecord) int { return bytes.Compare(a.Key, b.Key) })

	var file bytes.Buffer // writing to it cannot fail
	var block, previous []byte
	compressor, _ := flate.NewWriter(&file, flate.DefaultCompression)

	for i, r := range records {
		shared := 0 // the length of the prefix that the key has in common with the previous one, and omits
		if i%restartInterval > 0 {
			for shared < min(len(previous), len(r.Key)) && previous[shared] == r.Key[shared] {
				shared++
			}
		}
		previous = r.Key

		block = binary.AppendUvarint(block, uint64(shared))
		block = binary.AppendUvarint(block, uint64(len(r.Key)-shared+len(trailer)))
		block = binary.AppendUvarint(block, uint64(len(r.Value)))
		block = append(block, r.Key[shared:]...)
		block = append(append(block, trailer...), r.Value...)

		if len(block) >= tableBlockSize || i == len(records)-1 {
			compressor.Reset(&file)
			_, _ = compressor.Write(block)
			_ = compressor.Close()
			block = block[:0]
			yield()
		}
	}

	filterBytes := len(records) * filterEntries * filterBits / 8

	return uint64(file.Len() + filterBytes)
}
