// Package shard holds the data model and the pure decisions that gateways and nodes share. Like its subpackages, it has
// no clock, disk, network or goroutine. Time is an argument, and the caller acts on the result. Start with the first
// three subjects:
//
//	users and writes     record.go, change.go, condition.go, reply.go, validate.go, key.go
//	placement            place.go, view.go, witness.go, topology.go
//	counts and lists     cover.go, page.go
//	who may connect      greeting.go, identity.go, incarnation.go, member.go, addresses.go, occupant.go
//	changing the nodes   intent.go, plan.go, move.go, operation.go, preflight.go, zone.go, reorder.go
//	repairs and scrubs   repairs.go, scrub.go, digest.go, corruption.go
//	giving data up       fate.go, age.go
//	accepting a loss     knowncopy.go, loss.go, salvage.go, tenure.go
//	offline recovery     restore.go, winner.go, recovered.go
//	optional features    index.go, private.go, feed.go, stamp.go
//	unique values        constraint.go, constraintname.go, reservation.go, sweep.go
//	status reports       replication.go, onereplica.go, skew.go, space_advice.go
//	within a node        notice.go, overlap.go
//	constants and text   versions.go, times.go, ascii.go, quantity.go
//
// The state machines of replication are in the subpackages replica, lease and views. What a single process decides
// about itself is in space, diskhealth, walcheck, pipeline, readiness and admit. ARCHITECTURE.md lists the others.
//
// Each Step function of a subpackage takes a state and returns the next one. The two states share slices and maps, so
// the old state must not be used again. That makes a step as cheap as a mutation.
//
// # The protocol
//
// A shard is a log of writes, numbered by LSN and kept by two replicas, a leader and a backup (primary-backup
// replication as in PacificA, Lin et al., MSR-TR-2008-25). A view says which is which, and whether the backup is in
// sync. Each view of a shard has an epoch, and a position in the log is an epoch and an LSN.
//
//	client      leader                         backup
//	  | write ->  |  sequence: LSN 7             |
//	  |           |  append(7) ----------------> |
//	  |           |                              | store, synced
//	  |           | <---------------- stored(7)  |
//	  |           |  store (apply), synced       |
//	  | <- done   |                              |
//
// While the backup is in sync, the replicas grant each other leases, and a read waits until the other replica has shown
// that it has not taken over. When the leases lapse, either may propose to lead without the other, and the first
// proposal wins. A replica that returns is repaired until it has every write, and is readmitted by another view.
//
// Meanwhile a third node, the witness, stores new writes and grants leases in the backup's place. If the leader fails
// too, the backup completes its log from the witness and takes over. A leader with neither a backup nor a witness is
// alone: it stores writes on one disk, and needs no lease.
//
// The nodes use Raft to agree on the cluster state: the views, the members, the latest start of each member's store,
// the Topology, and the protocol version. A node that cannot read an entry of the Raft log stops. A store that was
// restored to an older state is detected because its start number is outdated, or because it is missing writes.
//
// To add, drain or replace a node, Plan gives each shard a target pair; Reorder does so to suit the zones, and Healed
// to do without a dead node. Replicas then move one at a time. The leader fills a third replica, the learner, stops
// granting leases, drains its writes, and proposes the cutover: a view with the learner as its backup.
//
// # Invariants
//
// docs/internals/protocol.md explains these, and docs/internals/rules.md has the rules (R1 and up) that comments cite.
//
//	I1  Backup first. The leader submits a write to its disk only after the backup has stored it, and responds only
//	    after its own disk has. So the leader's RocksDB holds only committed writes, and a backup that is in sync has
//	    every acknowledged write.
//	I2  One order. A shard's LSNs are 1, 2, 3 … without gaps, and both replicas store entries in that order.
//	I3  A write is decided against the latest sequenced state: pending writes first, then what is stored.
//	I4  A rejection (see IsRejection) that depends on a pending write is sent only once that write is applied.
//	I5  A sequenced write is never abandoned while its leader leads. A deposed leader drops the writes that it has not
//	    submitted to its disk.
//	I6  Pending writes, held-back responses and the request-id window are all bounded.
package shard
