package store

import (
	"encoding/binary"
	"fmt"
	"os"
	"strings"

	"github.com/linxGnu/grocksdb"

	"tandem/shard"
)

var testLayout = shard.Layout{Nodes: 3, Shards: 24}

func someEntries() []shard.Entry {
	return []shard.Entry{
		{Request: shard.RequestID{1}, Result: shard.Created, ID: "13AE742", Name: "Ada", Email: "ada@example.org",
			Group: -5, Epoch: 3, LSN: 7, Wall: 1790000000123},
		{Request: shard.RequestID{2}, Result: shard.Updated, ID: "13AE742", Name: "Ada L.", Email: "", Group: 1 << 60,
			Epoch: 3, LSN: 8},
		{Request: shard.RequestID{3}, Result: shard.Created, ID: "0b3c1a52-8a4e-4c5e-9d6f-0123456789ab", Name: "é",
			Email: "x", Epoch: 3, LSN: 9},
		{Request: shard.RequestID{4}, Result: shard.Deleted, ID: "13AE742", Epoch: 3, LSN: 10, Wall: -1},
	}
}

func loggedEntry(s int, lsn, epoch uint64) shard.Entry {
	return shard.Entry{Request: [16]byte{byte(s), byte(lsn)}, Result: shard.Created, ID: fmt.Sprintf("%d-%d", s, lsn),
		Name: strings.Repeat("n", 1000), Email: "e", Epoch: epoch, LSN: lsn}
}

// openForTest opens the store in a directory, creating it if necessary.
func openForTest(c Options) (DB, error) {
	if err := os.MkdirAll(c.Data, 0o755); err != nil {
		return DB{}, err
	}
	names, err := ListDir(c.Data)
	if err != nil {
		return DB{}, err
	}
	return Open(c, Mode{Compactions: true, Create: !ContainsStore(names)})
}

// heldBy returns the shards of which a node has a replica.
func heldBy(l shard.Layout, node int) []int {
	held := []int{}
	for s := range l.Shards {
		if first, second := shard.Pair(l, s); first == node || second == node {
			held = append(held, s)
		}
	}
	return held
}

// firstHandle returns the column family of shard 0.
func firstHandle(db DB) *grocksdb.ColumnFamilyHandle { return db.families[0].Load().handle }

// cutBytes splits a length-prefixed value off the front of b. Tests of the format use it instead of cutRecord, so
// that they do not depend on the code that they test.
func cutBytes(b []byte) (value, rest []byte, err error) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return nil, nil, fmt.Errorf("%w: a length prefix is malformed or exceeds the remaining %d bytes", ErrBatch, len(b))
	}

	return b[n : n+int(size)], b[n+int(size):], nil
}
