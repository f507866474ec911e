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
