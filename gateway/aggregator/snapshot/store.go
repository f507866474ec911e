package snapshot

import "tandem/gateway/aggregator/fold"

// Store is an open snapshot store. Position, Users and Digests are what it contained when it was opened. Its goroutine
// saves each snapshot that is sent to Snapshots, and responds on Results. Closing Snapshots closes the store, and then
// Results.
type Store struct {
	Position fold.Position // has no token if there is no complete snapshot of this partition
	Users    fold.Users    // without a token, these may be leftovers of another partition or an unfinished snapshot
	Digests  fold.Digests  // saved with Position; nil without a token, and in a snapshot of 9d73a358

	// IsShared is set if other aggregators use the store too. Such a store can hold the users of only one cluster, and
	// Owner is that cluster's incarnation. Owner is "" if the store is not shared, or has no position yet.
	IsShared bool
	Owner    string

	Snapshots chan *fold.Snapshot
	Results   chan Result

	// Any goroutine may call these functions.
	Stall func() string // describes why the snapshot in flight makes no progress, if the store knows; otherwise ""
	Abort func()        // makes the snapshot in flight and all later ones fail, if the store can
}

// mark ends a stored snapshot. It says which point of the feed the users reflect, and what they must add up to.
type mark struct {
	fold.Position
	Digests fold.Digests `json:"digests,omitzero"`
}

func markOf(s *fold.Snapshot) mark { return mark{s.Position, s.Digests} }

// Result is the outcome of saving a snapshot. After an error, the store still has the previous snapshot or none.
type Result struct {
	Snapshot *fold.Snapshot
	Err      error
	WantsAll bool   // see fold.Saved
	Remains  string // after a snapshot for a purge: what may still have earlier values, or ""
}

// newStore returns an empty store. Its channels never block, because one snapshot is in flight at most.
func newStore(partition fold.Partition) Store {
	return Store{Position: fold.Position{Partition: partition}, Users: fold.Users{},
		Snapshots: make(chan *fold.Snapshot, 1), Results: make(chan Result, 1),
		Stall: func() string { return "" }, Abort: func() {}}
}
