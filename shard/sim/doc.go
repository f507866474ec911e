// Package sim is a deterministic simulator, and consists only of tests. Each run simulates a cluster of 3 to 8 nodes,
// in virtual time and on one goroutine, and injects network, disk and clock faults. Its options and its seed determine
// it completely. Without options, the cluster is the product's: it has witnesses and the newest protocol.
//
// The nodes run the real state machines (replica.Step, lease.Step and views.Step). The simulator checks their
// invariants after every step, and the clients' history for linearizability at the end.
//
// Start reading at world_test.go, which plans and drives a run; run_test.go has the tests and their flags. The golden
// tests compare three runs with testdata/traces. The planted tests (build tag "planted") insert bugs into the sources
// and require the simulator, or a named unit test, to find them.
//
// # Faults
//
// Each run draws a subset of fault kinds, so that no kind masks another: crashes with torn writes, reboots, pauses,
// mixed versions, full and one-way partitions, reset and refused connections, lost and duplicated messages, slow, full
// and corrupt disks, and wiped or stale stores. Even seeds inject many faults, odd seeds one. Some runs aim at critical
// moments, such as a barrier or a snapshot. One in 32 begins with a disaster and an operator's accept-loss, discard or
// recover; the checks then forget the writes that the command gave up. TCP is not simulated.
//
// With the option upgrade, the nodes begin with the last release's protocol, and are upgraded to the next
// (upgrade_test.go). Without it, some runs with many faults begin with the migration of an older cluster, half of them
// without one node (migration_test.go).
//
// A quarter of the runs with many faults also have a noisy neighbour, whose delays exceed a lease (noise_test.go).
//
// The option slow makes all machines slow in one of nine ways, and adds one fault (slow_test.go). The option slowness
// adds the same to the many faults of another mode (slowness_test.go).
//
// The runs of recovery_test.go instead have two or three faults that may last or destroy data, and an operator who
// follows the status's advice. recovery_check_test.go lists their further checks. lastcopy_test.go has scripts
// of such faults that put a shard's best copy at risk.
//
// With the option successor, a backup and then its witness fail among three to seven nodes, and a third event often
// meets the filling of another witness (successor_test.go).
//
// # Clocks
//
// In all runs, clocks drift by up to 5%, and half of the pauses stop the node's clock. In every mode, a quarter of the
// runs have faulty clocks too, apart from those that only measure one fault's latency (clock_test.go). The clocks of
// nodes and gateways then stand still, leap by up to an hour, or run at 0.01 to 100 times the speed. Machines are
// paused with their clocks, also for longer than writes are remembered. Uptimes differ by years, and leases may outlast
// the grace period.
//
// No check of safety allows for any of that. Those of latency and liveness do, until the faults end. A script that
// waits in vain meanwhile skips to its end, where all checks apply.
//
// # Checks
//
//   - Each user's history is linearizable, and every count and page matches a state no older than any earlier response.
//   - Each acknowledged write is in the log exactly once, no other twice, and no rejected one at all. Each shard, epoch
//     and LSN has one view and one content.
//   - Each write leaves the fields, attributes and times that an independent model computes.
//   - Either replica plus a witness's suffix has every served write, and no abandoned write can return. A sealed
//     witness stores, acks and grants nothing. No leader continues on one disk while a second copy could return.
//   - No replica can reveal a read from after a later leader began to serve. No survey misses a decided view.
//   - Each stored index has exactly the records of its users. The ranges of a field index that a query reads have a
//     record of every user whom it selects.
//   - Each consumer of the feed gets the committed log without a gap or a reservation, and has the shard's state at
//     each complete checkpoint.
//   - While a constraint is verified, each value has at most one holder, whom its reservation names. Once all shards
//     are walked, no user gains a value that another has. Each lookup and each conflict was true at some moment of its
//     request.
//   - A copy or a suffix is erased only if, after that became due, its shard was served from two replicas that contain
//     it. A node is removed only if every shard was served after it was drained, and with a copy only if it is silent.
//   - Streams only advance, repairs come before moves, and no takeover is delayed or backup dropped needlessly.
//     rules_test.go checks such rules directly, because clients would hardly see a violation. A reset connection
//     changes no leader.
//   - No node publishes a cluster state whose version is too old for it. A majority suffices to raise that version.
//   - After healing, the replicas are equal, the preferred leaders lead, and nothing is waiting. Every constraint is
//     verified or dropped, and every free value can be taken.
//   - With a single fault, every request completes within 240 ms, including lookups and writes of unique values.
//     Every shard stays on two disks.
//   - Beside a noisy neighbour, every request completes within 5 s, also while a node stops and returns. The noise
//     changes no view and no Raft leader.
//   - With one fault on slow machines, every request completes within 240 ms plus 24 times the longest pause, sync or
//     round trip. No shard is called stuck or continues on one disk, and the node is readmitted.
//
// # Exemptions
//
// A request may be late if all disks or CPUs are slow, if it meets both a fault and a cutover or a changed constraint,
// or if it needs several steps on a slow or stalled disk, or after a lost race, or in the first second of a cluster if
// the fault keeps a node from starting. One fault may leave a shard on one disk if it destroys a replica. Several
// may also if a suffix exceeds its limits, or if the backup needs a snapshot. A shard
// skips checks after more faults than the protocol tolerates, or after a silent or accepted loss. The other shards are
// still checked, except for unique values, which span them all. exemptions_test.go names each case, with the share of
// runs above which the simulator fails.
package sim
