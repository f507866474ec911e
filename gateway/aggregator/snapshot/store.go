package snapshot

import "tandem/gateway/aggregator/fold"

// Store is an open snapshot store. Position and Users are what it contained when it was opened. Its goroutine saves
// each snapshot that is sent to Snapshots, and responds on Results. Closing Snapshots closes the store, and then
// Results.
type Store struct {
	Position fold.Position // has no token if there is no complete snapshot of this partition
	Users    fold.Users    // without a token, these may be leftovers of another partition or an unfinished snapshot

	// IsShared is set if other aggregators use the store too. Such a store can hold the users of only one cluster, and
	// Owner is that cluster's incarnation. Owner is "" if the store is not shared, or has no position yet.
	IsShared bool
	Owner    string

	Snapshots chan *fold.Snapshot
	Results   chan Result
}

// Result is the outcome of saving a snapshot. After an error, the store still has the previous snapshot or none.
type Result struct {
	Snapshot *fold.Snapshot
	Err      error
	WantsAll bool // see fold.Saved
}

// newStore returns an empty store. Its channels never block, because one snapshot is in flight at most.
func newStore(partition fold.Partition) Store {
	return Store{Position: fold.Position{Partition: partition}, Users: fold.Users{},
		Snapshots: make(chan *fold.Snapshot, 1), Results: make(chan Result, 1)}
}
