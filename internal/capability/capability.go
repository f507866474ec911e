// Package capability lists what each protocol version has added. Each constant names one behaviour, and is the first
// version that has it, so a test reads: version >= capability.Witnesses.
//
// A new behaviour gets a constant of its own, even if its version has one already. A released number never changes.
package capability

// Capabilities of a cluster, which has those of the version that it has activated (rule R22).
const (
	Resizes            = 4 // a cluster's nodes can change
	Witnesses          = 4 // a view can have a witness
	Indexes            = 4 // a cluster can have indexes
	TaggedIncarnations = 4 // the binaries can bootstrap a cluster with a shard.TaggedIncarnation
	RaftTransfers      = 4 // Raft's leadership can be transferred

	StagedSnapshots   = 5 // a repair keeps the old copy until its replacement is complete
	RepairFromWitness = 5 // a backup that the WAL cannot repair completes its log from the witness
	NonVotingLeavers  = 5 // a leaving node gives up its vote before it is removed
	ReplacingJoiners  = 5 // the joining node of a running operation can be replaced
	Attributes        = 5 // users have attributes and times, and can be replaced
	Unique            = 5 // a cluster can have unique constraints
	SalvagedStarts    = 5 // Raft records that a store has started with salvaged data

	ConstraintOptions   = 6 // constraints can have options, and there can be more of them
	PrivateAttributes   = 6 // attributes can be private
	Zones               = 6 // the cluster state records each node's zone
	OnlineLoss          = 6 // a loss is accepted through Raft
	ExtendedOperations  = 6 // a running operation can be extended to another node
	UrgentLearners      = 6 // a learner can replace a backup that is out of sync
	ThirdsForAbsent     = 6 // a backup that is out of sync counts as away, so that third nodes are pinged
	TakeoverFirst       = 6 // a store that displaces another waits for the backups to take over
	RejoinKeepsWitness  = 6 // a store that rejoins with its data leaves its shards their witnesses
	MajorityKept        = 6 // a voter is not removed while the majority needs it
	DispensableNodes    = 6 // a leaving node without replicas can go while other nodes are dead
	ProvenCopies        = 6 // a copy is given up only for others whose nodes have shown that they have them
	SettingAside        = 6 // a dropped copy or suffix that may have the only trace of a write keeps its files
	ReadBacks           = 6 // a snapshot is read back before it counts
	RepairHoldsWAL      = 6 // a repair's progress renews its hold on the WAL, even after its snapshot was sent
	SnapshotKeepsNaming = 6 // a snapshot can begin while the witness is away, and the witness stays named

	Healing           = 7 // a cluster rebuilds the replicas of a dead node by itself
	Checkpoints       = 7 // the cluster state records how far each store has got
	Tenures           = 7 // the cluster state records who has led each shard lately
	InheritedSuffixes = 7 // a suffix outlasts a restart of the leader
	WitnessAsLearner  = 7 // a shard can move to its witness
	LearnerRetries    = 7 // a leader soon retries a learner that was busy
	AskBeforeDrop     = 7 // a former replica asks whether the shard is served before it drops its copy
	OverlappingWrites = 7 // a node can have several WAL writes in flight

	UniqueElements = 8 // constraints can have the option shard.Each

	FieldIndexes         = 9 // fields other than email and group can have an index
	FoundingAtAnyVersion = 9 // the binaries can found a cluster above views.InitialVersion

	AskBeforeSuffixDrop = 10 // a former witness asks whether the shard is served before it erases its suffix
	RemovalConsent      = 10 // a node is removed only with the consent of those that respond
	RevivedStores       = 10 // a former store can displace a lost leader
	ThreePings          = 10 // during an operation, each node pings three others
	NestedIndexes       = 10 // a nested attribute can have an index
	SparseIndexes       = 10 // a new index on an attribute has no record for a user who lacks it

	WitnessPings = 11 // a backup that is out of sync and its witness ping each other

	RememberedAuth = 12 // the cluster state records that gateways must ask for tokens
	RemovedStores  = 12 // the cluster state records the stores that have left
	Erasures       = 12 // a shard can have erasures
)

// Capabilities of a connection, which has those of the version that it has negotiated. Kinds and fields are those of
// package wire.
const (
	AgesFrame     = 4 // the kind Ages, and the events of a snapshot
	SnapshotSums  = 4 // the kind SnapSum
	Scrubs        = 4 // the kind Scrub
	ClusterFrame  = 4 // the kind Cluster, and the list of nodes in the greeting
	IndexFrames   = 4 // the kinds CountBy, ListBy and Matches, and Entry.Before
	ChangesFrames = 4 // the kinds Changes and Events

	SnapshotSizes   = 5 // the size of a snapshot, which the backup needs to keep its old copy meanwhile
	AttributeFrames = 5 // attributes and times in records, the operation Replace, and the kinds Search and Hits
	UniqueFrames    = 5 // the tokens and the list of unique constraints

	Selections = 6 // Message.Selection

	RecoveryGreeting = 7 // Greeting.Recovered, and the checkpoints of a welcome
	Affixes          = 7 // the terms of a selection that test how a string starts or ends

	FieldIndexFrames = 9 // Entry.Replaced, Selection.Index, and the indexes in Views

	ServedFrame    = 10 // the kind Served
	FetchExpiry    = 10 // the expiry of a Fetch
	SyncTimes      = 10 // the sync time in a LeasePing
	SharedSearches = 10 // a Search by indexes can name several shards, which share one response

	EchoFrame = 11 // the kind Echo

	PagePositions = 12 // the position in the log that a Page reflects
	AuthFrames    = 12 // Message.Auth
	ErasureFrames = 12 // the operation Erase, and the kind Erasures

	ArrayConditions = 12 // every operator of a selection looks into arrays
)
