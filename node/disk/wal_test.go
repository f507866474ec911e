package disk

import (
	"testing"

	"tandem/node/bus"
	"tandem/node/store"
)

// The position reported for a dropped replica carries the DB with its new column family, and the whole group is in
// RocksDB by then. No position is reported for the Raft part.
func TestStoredPositions(t *testing.T) {
	storage := &bus.Storage{RocksDB: make(chan bus.RocksDBWork, 1)}
	group := []store.Part{{Shard: 1, Last: 5}, {Shard: 2, Wiped: true, Renewed: true, AtOnce: true}, {Raft: true, Last: 9}}
	go func() { (<-storage.RocksDB).Done <- nil }()
	if err := sendToRocksDB(storage, store.DB{}, group, nil, 0); err != nil {
		t.Fatal(err)
	}
	positions := storedPositions(group, &store.DB{})
	if len(positions) != 2 || positions[0].LSN != 5 || !positions[0].InRocksDB || !positions[1].Wiped || positions[1].DB == nil {
		t.Errorf("got positions %+v, want shard 1 at LSN 5 in RocksDB, and shard 2 wiped with a new DB", positions)
	}
}
