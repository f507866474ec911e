package snapshot

import "tandem/gateway/aggregator/fold"

// Store is an open store, and what it held at that time. One goroutine saves each snapshot that is sent to Snapshots,
// and responds on Results. Closing Snapshots closes the store, and then Results.
type Store struct {
	Position fold.Position // without a token if there is no snapshot of this partition
	Users    fold.Users    // may be left from another partition or an unfinished snapshot, if there is no token

	// A store that other aggregators share can hold only one cluster's users. Owner is that cluster's incarnation, or
	// "" if the store is private or has no position.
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
