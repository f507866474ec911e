// Package capability lists what a protocol version has added. Each constant names one behaviour, and is the first
// version that has it, so a test reads: version >= capability.Erasures.
//
// A cluster has the capabilities of the version that it has activated (rule R22), and a connection those of the version
// that it has negotiated. A new behaviour gets a constant of its own, even if its version has one already. Once no
// supported version lacks it, the constant is deleted with its tests, unless it is part of the stored format.
package capability

// Capabilities that every running cluster has, but that are part of the stored format. Most change the result of a
// Raft entry: nodes replay their logs from snapshots at different indexes, and must arrive at the same state.
const (
	NonVotingLeavers   = 5  // a leaving node gives up its vote before it is removed
	Unique             = 5  // a cluster can have unique constraints
	ConstraintOptions  = 6  // constraints can have options, and there can be more of them
	UrgentLearners     = 6  // a learner can replace a backup that is out of sync
	RejoinKeepsWitness = 6  // a store that rejoins with its data leaves its shards their witnesses
	Tenures            = 7  // the cluster state records who has led each shard lately
	WitnessAsLearner   = 7  // a shard can move to its witness
	UniqueElements     = 8  // constraints can have the option shard.Each
	RevivedStores      = 10 // a former store can displace a lost leader
	RememberedAuth     = 12 // the cluster state records that gateways must ask for tokens
	RemovedStores      = 12 // the cluster state records the stores that have left
	Successors         = 12 // another node can replace a witness
	Erasures           = 12 // a shard can have erasures, which need data format 11
)

// Capabilities that the last release lacks.
const (
	SharedLog         = 13 // a leader tells its witness what both replicas have
	InheritedErasures = 13 // an erasure can have a shard.ErasureOrigin
)
