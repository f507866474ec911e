// Package migrate prepares the data directory of a stopped node whose cluster is too old for a rolling upgrade.
//
// A migrated directory has store.NewestFormat. No earlier release opens it, and its node raises the cluster's protocol
// version without waiting for the other members (rule R22). From store.OldestFormat on, only that number changes.
//
// Format 2 is converted in place, to the layout of format 5. Both store users, bucket counts and epoch histories under
// the same keys with the same values, so no user is copied and every ETag stays as it is. These parts differ:
//
//	part          format 2                           format 5
//	WAL           RocksDB's, and archive/            the node's own, created at its first start
//	identity      the number of nodes                the names of the nodes (see store.PartialRing)
//	Raft          state format 1, bare proposals     state format 2, entries with a kind
//	request ids   "mw", without a timestamp          dropped: no retry outlasts a migration
//	corruption    damaged.json, plain                damaged.json, with a checksum
//
// Prepare reads the directory without changing it, verifies it and returns a Plan. Apply writes the plan as one synced
// RocksDB batch that includes the new identity. An interruption therefore leaves the old format or the new one.
//
// Each node is migrated without knowing the others. Raft's log is translated entry by entry, with its indexes, terms
// and votes, so the first start is an ordinary restart of the whole cluster: Raft recovers the committed views, and a
// replica that those views do not list as in sync is rebuilt from its leader. No choice between replicas is made here.
//
// The conversion has its own RocksDB options, key names and encoders. They must not follow changes in the rest of the
// code: format 2 is fixed, and nodes that are migrated by different releases must arrive at the same Raft state.
package migrate
