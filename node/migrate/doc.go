// Package migrate converts a stopped node's data directory from format 2 to format 5, in place.
//
// Both formats store users, bucket counts and epoch histories under the same keys with the same values, so no user is
// copied and every ETag stays as it is. These parts differ:
//
//	part          format 2                           format 5
//	WAL           RocksDB's, and archive/            the node's own, created at its first start
//	identity      the number of nodes                the names of the nodes (see store.PartialRing)
//	Raft          state format 1, bare proposals     state format 2, entries with a kind
//	request ids   "mw", without a timestamp          dropped: no retry outlasts a migration
//	corruption    damaged.json, plain                damaged.json, with a checksum
//
// Prepare reads the directory without changing it, verifies it and returns a Plan. Apply writes the plan as one synced
// RocksDB batch that includes the new identity. An interruption therefore leaves either format 2 or format 5.
//
// Each node is migrated without knowing the others. Raft's log is translated entry by entry, with its indexes, terms
// and votes, so the first start is an ordinary restart of the whole cluster: Raft recovers the committed views, and a
// replica that those views do not list as in sync is rebuilt from its leader. No choice between replicas is made here.
//
// The package has its own RocksDB options, key names and encoders. They must not follow changes in the rest of the
// code: format 2 is fixed, and nodes that are migrated by different releases must arrive at the same Raft state.
package migrate
