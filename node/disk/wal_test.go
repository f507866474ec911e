package disk

import (
	"testing"

	"tandem/node/bus"
	"tandem/node/store"
)

// A shard that is dropped with its files is told with the store that holds the new copy, and so are those beside it; of
// Raft's share nobody is told.
func TestPositionsOfAGroup(t *testing.T) {
	storage := &bus.Storage{RocksDB: make(chan bus.RocksDBWork, 1)}
	group := []store.Part{{Shard: 1, Last: 5}, {Shard: 2, Wiped: true, Renewed: true, AtOnce: true}, {Raft: true, Last: 9}}
	go func() { (<-storage.RocksDB).Done <- nil }()
	if err := passOnToTables(storage, store.DB{}, store.Storing{}, group); err != nil {
		t.Fatal(err)
	}
	told := positionsOf(group, &store.DB{})
	if len(told) != 2 || told[0].LSN != 5 || !told[0].InRocksDB || !told[1].Wiped || told[1].DB == nil {
		t.Errorf("the loops are told %+v", told)
	}
}
