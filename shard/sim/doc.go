// Package sim is a deterministic simulator, and consists only of tests. Each run simulates a cluster of 3 to 6 nodes,
// in virtual time and on one goroutine, and injects network, disk and clock faults. A seed determines the run
// completely.
//
// The nodes run the real state machines (replica.Step, lease.Step and views.Step). The simulator checks their
// invariants after every step, and the clients' history for linearizability at the end.
//
// Start reading at world_test.go, which plans and drives a run; run_test.go has the tests and their flags. The golden
// tests compare three runs with testdata/traces. The planted tests (build tag "planted") insert bugs into the sources
// and require the simulator to find them.
package sim
