package readiness

// A node cannot know which copy of a shard is the best, so its messages refer to the command that compares them.
const (
	CompareCopies  = `an operator must decide ("tandem status" says how)`
	AfterComparing = `, but only as "tandem status" advises` // follows AskOperator
)

// Phrases in Check.Reason by which released gateways select their advice, so they must not change.
const (
	AskOperator    = "an operator must decide (node accept-loss)"
	NoMember       = "its store is no member of the cluster yet"
	OnlyCopy       = "the only whole copy"
	CannotTakeOver = "cannot take over shards"
	StartRetried   = "it is running, but a disk error keeps it from starting"
)

// What an operator must do about CauseNoCluster and CauseNoVolume.
const (
	MountOrInit = "if no node has data, either the volumes are missing: mount them and restart the nodes; or the " +
		"cluster is new: start all nodes and run `tandem init`"
	MountOrRestart = "mount this node's volume and restart it; only if its data is lost, restart it as it is"
)
