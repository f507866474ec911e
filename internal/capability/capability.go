// Package capability lists what a protocol version has added. Each constant names one behaviour, and is the first
// version that has it, so a test reads: version >= capability.Erasures.
//
// A new behaviour gets a constant of its own, even if its version has one already. Once no supported version lacks it,
// the constant is deleted with its tests, unless it changes the result of a Raft entry.
package capability

// Capabilities of a cluster, which has those of the version that it has activated (rule R22).
const (
	RememberedAuth = 12 // the cluster state records that gateways must ask for tokens
	RemovedStores  = 12 // the cluster state records the stores that have left
	Erasures       = 12 // a shard can have erasures
	ConfirmedReads = 12 // no node takes a lease for proof, so no takeover waits for a promise
	Successors     = 12 // another node can replace a witness
	Edits          = 12 // a write can have a filter as its condition, and edits
)

// Capabilities of a connection, which has those of the version that it has negotiated. Kinds and fields are those of
// package wire.
const (
	PagePositions = 12 // the position in the log that a Page reflects
	AuthFrames    = 12 // Message.Auth
	ErasureFrames = 12 // the operation Erase, and the kind Erasures
	EditFrames    = 12 // Message.If, Message.Edits and shard.Entry.Edits

	BriefOutcomes = 12 // shard.Brief

	SuccessorFrames = 12 // Message.Named in an Ask, and Message.Base in a Position

	ClusterClock = 12 // clocks and deadlines are on the cluster's clock
	Surveys      = 12 // Message.Survey, Message.Urged, and the code Outdated

	ArrayConditions = 12 // every operator of a selection looks into arrays
)

// Capabilities that every running cluster has, but that change the result of a Raft entry. They are part of the stored
// format: nodes replay their logs from snapshots at different indexes, and must arrive at the same state.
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
)
